- hosts: web1
  gather_facts: false
  roles: [outer]
  tasks:
    - debug: {msg: "{{ colour }}"}
