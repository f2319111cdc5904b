# kup-play: tasks/etcd-report.yml
- name: Read the members of etcd again
  etcd_cluster:
  register: kup_repaired
  when: not ansible_check_mode

- name: Show the members
  debug:
    msg: "{{ kup_repaired.lines }}"
  run_once: true
  when: not ansible_check_mode
