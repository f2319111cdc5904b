- hosts: web1
  gather_facts: false
  tasks:
    - debug: {msg: "{{ item.name }}"}
      delegate_facts: "{{ item.keep }}"
      loop: [{name: first}, {name: second, keep: true}]
