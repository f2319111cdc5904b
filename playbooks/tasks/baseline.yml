# Later checks fail for objects that were healthy now.
- name: Record what works
  k8s_health: {ignore: "{{ health_ignore }}"}
  register: health_before
  run_once: true

- name: Watch the Services until the end of the run
  watch_services:
