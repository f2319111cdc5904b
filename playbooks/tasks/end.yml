# kup-play: tasks/end.yml
# Waits until everything in `kup.baseline` works again.
- name: Check that everything works that worked before
  k8s_health:
    before: baseline
    timeout: "{{ 0 if ansible_check_mode else ready_timeout }}"
    report: true
  run_once: true
  when: kup.baseline is not none
