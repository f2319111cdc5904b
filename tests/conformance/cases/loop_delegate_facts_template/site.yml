- hosts: web1
  gather_facts: false
  tasks:
    - set_fact: {marked: true}
      delegate_to: web2
      delegate_facts: "{{ item }}"
      loop: [false]
    - debug: {msg: "{{ marked is defined }} {{ hostvars.web2.marked is defined }}"}
