- hosts: web1
  gather_facts: false
  ignore_errors: true
  environment: {PATH: "{{ playbook_dir }}/bin:/usr/bin:/bin", PYTHONPATH: "{{ playbook_dir }}/lib"}
  module_defaults:
    ansible.posix.selinux: {configfile: "{{ playbook_dir }}/config"}
  tasks:
    - ansible.posix.selinux: {state: enforcing, policy: targeted}
    - ansible.posix.selinux: {state: permissive, policy: targeted}
      check_mode: true
    - ansible.posix.selinux: {state: permissive, policy: targeted}
    - ansible.posix.selinux: {state: permissive, policy: targeted}
    - ansible.posix.selinux: {state: disabled}
    - ansible.posix.selinux: {state: enforcing, policy: targeted}
    - ansible.posix.selinux: {state: disabled, update_kernel_param: true}
    - ansible.posix.selinux: {state: disabled, update_kernel_param: true}
    - command: cat config enforce kernel
      args: {chdir: "{{ playbook_dir }}"}
    - ansible.posix.selinux: {state: permissive, policy: targeted, update_kernel_param: true}
    - ansible.posix.selinux: {state: enforcing}
    - ansible.posix.selinux: {state: disabled, configfile: /no/config}
    - ansible.posix.seboolean: {name: container_manage_cgroup, state: true}
      check_mode: true
    - ansible.posix.seboolean: {name: container_manage_cgroup, state: true}
    - ansible.posix.seboolean: {name: container_manage_cgroup, state: "on"}
    - ansible.posix.seboolean: {name: nothing, state: true}
    - command: cat config enforce kernel boolean
      args: {chdir: "{{ playbook_dir }}"}
