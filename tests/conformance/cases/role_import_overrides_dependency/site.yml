- hosts: web1
  gather_facts: false
  roles: [{role: app, delegate_to: db1}]
  tasks:
    - import_role: {name: app}
      delegate_to: db1
    - import_role: {name: app}
