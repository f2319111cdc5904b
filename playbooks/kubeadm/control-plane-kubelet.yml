# kup-play: kubeadm/control-plane-kubelet.yml
# Steps on a drained control plane node.
- name: Update the operating system
  include_tasks: ../tasks/host-updates.yml
  when: kup.node.has_host_steps

- name: Upgrade the kubelet's kubeconfig
  kubeadm: {command: kubeconfig}

- import_tasks: kubelet.yml

# A new kubelet can restart all pods.
- name: Wait until the control plane runs with the new kubelet
  kubelet_status: {settle: true}
  when: not ansible_check_mode
