# kup-play: tasks/after-batch.yml
# The next batch starts only if everything still works.
- import_tasks: data.yml

- name: Check that everything works that worked before
  k8s_health:
    before: baseline
    timeout: "{{ 0 if ansible_check_mode else ready_timeout }}"
    report: true
  run_once: true

- name: Check your applications
  import_tasks: app-checks.yml
  vars: {kup_checks: "{{ app_checks }}"}
  run_once: true
