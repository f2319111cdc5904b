# kup-play: tasks/rollback-objects.yml
# Rolls back the objects that match `kup_patterns`, except for those that match `kup_left_out`.
- name: Undo the upgrade's changes of the objects
  cluster_changes:
    state: undone
    version: "{{ kup.rollback.version }}"
    include: "{{ kup_patterns }}"
    exclude: "{{ kup_left_out }}"
    prefer: "{{ rollback_prefer | default('previous', true) }}"
  when: kup.rollback.recorded and kup_patterns | length > 0

- name: Restore the objects from the backup
  k8s_restore:
    src: "{{ kup.opened_backup }}/resources"
    include: "{{ kup_patterns }}"
    exclude: "{{ kup_left_out }}"
    replace: true
    prune: true
  when: not kup.rollback.recorded and kup_patterns | length > 0
