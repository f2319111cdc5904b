- hosts: web1
  gather_facts: false
  module_defaults:
    command: {chdir: /, creates: /nowhere}
  tasks:
    - name: what is given inside replaces all that is given outside
      block:
        - command: pwd
          register: here
        - debug: msg="{{ here.stdout == playbook_dir }}"
      module_defaults:
        command: {creates: /nowhere-else}
    - name: so does what a task has itself
      command: pwd
      module_defaults:
        command: {creates: /nowhere-else}
    - name: the name that comes last counts
      block:
        - command: cat
          register: said
        - debug: msg="{{ said.stdout }}"
      module_defaults:
        ansible.builtin.command: {creates: /etc/passwd}
        command: {stdin: said}
    - command: pwd
      register: here
    - debug: msg="{{ here.stdout }}"
