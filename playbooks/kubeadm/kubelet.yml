# kup-play: kubeadm/kubelet.yml
# Steps on a drained node.
- name: Upgrade containerd
  include_tasks: containerd.yml
  when: kup.node.needs_containerd

- name: Run your own tasks on the drained node
  include_tasks: "{{ kup.node.tasks_file }}"
  when: node_tasks | length > 0

- name: Install kubelet and kubectl
  kube_packages: {packages: [kubelet, kubectl]}

- name: Restart the kubelet
  systemd: {name: kubelet, state: restarted, daemon_reload: true}
