# Steps on a drained node.
- name: Upgrade containerd
  include_tasks: containerd.yml
  when: inventory_hostname in outdated.containerd

- name: Run your own tasks on the drained node
  include_tasks: "{{ node_tasks_file }}"
  when: node_tasks | length > 0

- name: Install kubelet and kubectl
  kube_packages: {packages: [kubelet, kubectl]}
  args: "{{ package_arguments }}"

- name: Restart the kubelet
  systemd: {name: kubelet, state: restarted, daemon_reload: true}
