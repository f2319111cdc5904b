- hosts: web1
  gather_facts: false
  roles: [{role: outer, colour: parameter}]
