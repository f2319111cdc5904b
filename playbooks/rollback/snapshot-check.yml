# kup-play: rollback/snapshot-check.yml
# Before the first drain. restore-members.yml checks again before it stops anything.
- name: Check that the snapshot can be restored
  hosts: kube_control_plane
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - import_tasks: ../tasks/restore-check.yml
