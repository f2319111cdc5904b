- hosts: web1
  gather_facts: true
  gather_subset: min
  tasks:
    - set_fact: {began: "{{ ansible_facts.date_time.iso8601_micro }}"}
- hosts: web1
  gather_facts: true
  gather_subset: min
  tasks:
    - debug: {msg: "{{ began == ansible_facts.date_time.iso8601_micro }}"}
