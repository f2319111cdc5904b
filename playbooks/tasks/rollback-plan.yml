# The plan of a rollback, and of `kup-play rollback --trial`. Both report its `problems` themselves.
- name: Determine how far the upgrade got
  rollback_plan:
    folder: "{{ host_backup_dir }}"
    backups: "{{ backup_root }}"
    backup: "{{ rollback_backup }}"
    version: "{{ rollback_version }}"
    case: "{{ rollback_case | default(omit, true) }}"
    prefer: "{{ rollback_prefer | default('previous', true) if rollback_keep_changes else omit }}"
    objects: "{{ rollback_objects }}"
    tolerant: true
  register: rollback
