# Steps on a drained control plane node.
- name: Upgrade the kubelet's kubeconfig
  kubeadm: {command: kubeconfig}
  args: "{{ kubeadm_arguments }}"

- import_tasks: kubelet.yml

# A new kubelet can restart all pods.
- name: Wait until the control plane runs with the new kubelet
  kubelet_status: {settle: true}
  when: not ansible_check_mode
