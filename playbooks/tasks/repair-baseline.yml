# kup-play: tasks/repair-baseline.yml
# Like baseline.yml, for a cluster whose API may be down.
#   kup_lost_nodes: nodes that do not come back (optional)
- name: Record what works if the API answers
  k8s_health: {optional: true, lost_nodes: "{{ kup_lost_nodes | default([]) }}"}
  run_once: true
  when: kup.baseline is none
