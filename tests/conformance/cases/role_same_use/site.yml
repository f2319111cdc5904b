- hosts: web1
  gather_facts: false
  roles:
    - {role: show, x: 1, z: 2}
    - {role: show, z: 2, x: 1}
    - {role: show, x: 1, z: 2, delegate_to: web2}
    - {role: show, x: 1, z: 2, tags: other}
  tasks:
    - include_role: {name: show, allow_duplicates: false}
      loop: [a, b, a]
    - import_role: {name: show, allow_duplicates: false}
      vars: {x: 3}
    - import_role: {name: show, allow_duplicates: false}
      vars: {x: 4}
    - include_role: {name: show, allow_duplicates: false}
      vars: {x: 4}
