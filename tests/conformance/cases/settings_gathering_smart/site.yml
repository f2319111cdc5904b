- hosts: web1
  gather_facts: true
  gather_subset: min
- hosts: web1
  gather_facts: true
  gather_subset: min
  tasks:
    - debug: {msg: "{{ ansible_facts.system }}"}
