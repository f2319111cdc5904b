- hosts: all
  gather_facts: false
  roles: [../roles/reader]
  tasks:
    - shell: echo "$(cat here) ${IMPORTED:-no} ${PWD##*/}"
      delegate_to: localhost
      register: read
    - debug: var=read.stdout
    - local_action: raw cat here
    - debug: msg="{{ lookup('pipe', 'cat here') }}"
    - copy: {content: written, dest: new}
      register: written
      no_log: true
    - fetch: {src: new, dest: fetched, flat: true}
      no_log: true
    - command: cat {{ item }}
      loop: [new, fetched]
    - file: path=./scratch state=absent
