# Rolls back the objects that match `patterns`, except for those that match `left_out`.
- name: Undo the upgrade's changes of the objects
  cluster_changes:
    state: undone
    version: "{{ rollback.version }}"
    include: "{{ patterns }}"
    exclude: "{{ left_out }}"
    prefer: "{{ rollback_prefer | default('previous', true) }}"
  when: rollback.recorded and patterns | length > 0

- name: Restore the objects from the backup
  k8s_restore:
    src: "{{ opened_backup.path }}/resources"
    include: "{{ patterns }}"
    exclude: "{{ left_out }}"
    replace: true
    prune: true
  when: not rollback.recorded and patterns | length > 0
