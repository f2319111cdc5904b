# SELinux is disabled in the kernel; module_selinux has the other states.
- hosts: web1
  gather_facts: false
  ignore_errors: true
  tasks:
    - ansible.posix.selinux: {state: enforcing, policy: default}
      check_mode: true
    - ansible.posix.selinux: {state: enforcing, policy: default}
    - ansible.posix.selinux: {state: enforcing, policy: default}
    - ansible.posix.selinux: {state: disabled}
    - ansible.posix.selinux: {state: permissive, policy: nothing}
    - file: {path: /etc/selinux/other/policy, state: directory, mode: "755"}
    - ansible.posix.selinux: {state: disabled, policy: other}
    - ansible.posix.selinux: {state: disabled, policy: default}
    - command: grep ^SELINUX /etc/selinux/config
    - ansible.posix.seboolean: {name: httpd_can_network_connect, state: true}
    - ansible.posix.seboolean: {name: httpd_can_network_connect, state: true, ignore_selinux_state: true}
    - ansible.posix.seboolean: {name: httpd_can_network_connect, state: false, persistent: true, ignore_selinux_state: true}
    - ansible.posix.seboolean: &on {name: httpd_can_network_connect, state: true, persistent: true, ignore_selinux_state: true}
      check_mode: true
    - ansible.posix.seboolean: *on
    - ansible.posix.seboolean: *on
    - ansible.posix.seboolean: {name: nothing, state: true, persistent: true, ignore_selinux_state: true}
    - command: grep = /var/lib/selinux/default/active/booleans.local
