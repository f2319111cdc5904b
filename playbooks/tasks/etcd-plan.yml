# Begins a repair of etcd with the `etcd_work` of the module etcd_cluster. It needs no API.
- name: Lock the cluster until the end of the run
  lock_cluster:

- name: Read the members of etcd
  etcd_cluster:
  args: "{{ etcd_work }}"
  register: etcd

- name: Show the plan
  debug:
    msg: "{{ etcd.lines }}"
  run_once: true
