- hosts: web1
  gather_facts: false
  tasks:
    - ignore_errors: "{{ is_optional }}"
      block:
        - include_tasks: check.yml
