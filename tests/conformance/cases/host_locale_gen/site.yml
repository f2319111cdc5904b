- hosts: web1
  gather_facts: false
  ignore_errors: true
  tasks:
    - community.general.locale_gen: {name: en_US.UTF-8}
    - community.general.locale_gen: {name: en_US.utf8}
      check_mode: true
    - community.general.locale_gen: {name: [de_CH.UTF-8, fr_BE]}
    - community.general.locale_gen: {name: [de_CH.UTF-8, fr_BE]}
    - community.general.locale_gen: {name: de_CH.UTF-8, state: absent}
    - community.general.locale_gen: {name: de_CH.UTF-8, state: absent}
    - community.general.locale_gen: {name: C.UTF-8, state: absent}
    - shell: cat /etc/locale.gen; locale -a
    - community.general.locale_gen: {name: [en_US.UTF-8, xx_XX.UTF-8]}
      register: unknown
      no_log: true
    - debug: {msg: "{{ unknown.failed }}: {{ unknown.msg }}"}
