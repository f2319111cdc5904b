- hosts: all
  gather_subset: min
  vars: {ansible_managed: not used by 2.18}
  vars_files: ["vars/{{ ansible_system }}.yml"]
  roles: [found]
  tasks:
    - debug: msg="{{ lookup('template', 'header.j2') }} {{ kernel }}"
    - shell: echo $0
    - shell: echo $0
      vars: {ansible_shell_executable: /bin/sh}
