# kup-play: tasks/rollback-plan.yml
# The plan of a rollback, and of `kup-play rollback --trial`. Both report its `problems` themselves.
- name: Determine how far the upgrade got
  rollback_plan:
    case: "{{ rollback_case | default(omit, true) }}"
    prefer: "{{ rollback_prefer | default('previous', true) if rollback_keep_changes else omit }}"
    tolerant: true
    # The trial has a finding for them.
    check_packages: "{{ not kup.only_asks }}"
