- hosts: web
  gather_facts: false
  tasks:
    - include_tasks:
        file: steps.yml
        apply:
          ignore_errors: "{{ inventory_hostname == 'web1' }}"
          vars: {greeting: "hello {{ later }}"}
