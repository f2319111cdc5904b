# kup-play: tasks/soak.yml
- name: Wait before the next batch
  pause: {seconds: "{{ soak_seconds }}"}
  when: soak_seconds > 0 and not (kup.node.is_in_last_batch or ansible_check_mode)
