- hosts: web
  gather_facts: false
  tasks:
    - block:
        - include_tasks: check.yml
          run_once: true
      rescue:
        - debug: {msg: rescued}
      always:
        - debug: {msg: always}
    - debug: {msg: after}
