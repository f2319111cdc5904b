# kup-play: tasks/pod-start.yml
# kubeadm stops etcd and the API server, so each control plane node has to be able to start them again.
- name: Check that the control plane nodes can start pods
  pod_start: {hosts: "{{ kup.plan.hosts | intersect(groups.kube_control_plane) }}"}
  when: kup.plan.has_control_plane
