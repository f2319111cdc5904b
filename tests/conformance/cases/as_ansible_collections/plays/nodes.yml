- hosts: all
  gather_facts: false
  collections: [lab.nodes]
  roles: [base, lab.nodes.runtime, own, at-top, extras/deeper]
  tasks:
    - include_role: name=runtime
    - import_role: name=runtime
- hosts: all
  gather_facts: false
  tasks:
    - name: Without the keyword
      import_role: name=base
    - block:
        - include_role: name=runtime
      collections: lab.nodes
    - include_role: name=runtime
      collections: [lab.nodes]
