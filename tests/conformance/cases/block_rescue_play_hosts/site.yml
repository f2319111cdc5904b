- hosts: all
  gather_facts: false
  tasks:
    - block:
        - block:
            - fail: {msg: broken}
              when: inventory_hostname == ansible_play_hosts_all[0]
            - debug: {msg: "waiting {{ ansible_play_hosts }} {{ ansible_play_batch }}"}
          always:
            - debug: {msg: "always {{ ansible_play_hosts }}"}
      rescue:
        - debug: {msg: "rescue {{ ansible_play_hosts }}"}

    - block:
        - fail: {msg: fatal}
          when: inventory_hostname == ansible_play_hosts_all[1]
          any_errors_fatal: true
      rescue:
        - debug: {msg: "rescue {{ ansible_play_hosts }} {{ ansible_play_batch }}"}
    - debug: {msg: "after {{ ansible_play_hosts }}"}
