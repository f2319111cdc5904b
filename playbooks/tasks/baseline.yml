# kup-play: tasks/baseline.yml
# Later checks fail for objects that are healthy now: `kup.baseline`.
- name: Record what works
  k8s_health:
  register: health_before
  run_once: true

- name: Watch the Services until the end of the run
  watch_services:
