# kup-play: kubeadm/kubelet.yml
# Steps on a drained node. The reboot comes last, so that the old kubelet never starts with the new configuration.
- name: Work on the operating system
  include_tasks: ../tasks/host-steps.yml
  when: kup.node.work.is_enabled or kup.node.needs_containerd or node_tasks | length > 0

- name: Install kubelet and kubectl
  kube_packages: {packages: [kubelet, kubectl]}

- name: Reboot if necessary
  include_tasks: ../tasks/reboot.yml
  when: kup.node.work.is_enabled

- name: Restart the kubelet
  systemd: {name: kubelet, state: restarted, daemon_reload: true}
  when: not kup.node.has_rebooted
