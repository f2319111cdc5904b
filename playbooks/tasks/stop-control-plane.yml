# kup-play: tasks/stop-control-plane.yml
# No API server runs while an etcd member is stopped.
- name: Stop the apiservers and controllers
  static_pods:
    names: [kube-apiserver, kube-controller-manager, kube-scheduler]
    state: stopped

- name: Stop etcd
  static_pods:
    names: [etcd]
    state: stopped
  when: inventory_hostname not in kup.restore.services | default({})
