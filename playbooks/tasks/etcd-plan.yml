# kup-play: tasks/etcd-plan.yml
# Begins a repair of etcd with the `kup_etcd_work` of the module etcd_cluster. It needs no API.
- name: Lock the cluster until the end of the run
  lock_cluster:

- name: Read the members of etcd
  etcd_cluster:
  args: "{{ kup_etcd_work }}"

- name: Show the plan
  debug:
    msg: "{{ kup.etcd.lines }}"
  run_once: true
