# Local tasks run in the directory of their play's file.
- import_playbook: plays/first.yml
  # Only conditions, tags and variables reach the plays.
  environment: {IMPORTED: "yes"}
- hosts: all
  gather_facts: false
  tasks:
    - command: cat here
      register: read
    - debug: var=read.stdout
    - command: ls scratch
