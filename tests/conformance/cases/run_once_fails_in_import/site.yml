- hosts: web
  gather_facts: false
  tasks:
    - block:
        - import_tasks: check.yml
      rescue:
        - debug: {msg: rescued}
    - debug: {msg: after}
