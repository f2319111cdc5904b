- name: Read the members of etcd again
  etcd_cluster:
  register: repaired
  when: not ansible_check_mode

- name: Show the members
  debug:
    msg: "{{ repaired.lines }}"
  run_once: true
  when: not ansible_check_mode
