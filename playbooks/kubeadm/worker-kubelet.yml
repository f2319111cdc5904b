# kup-play: kubeadm/worker-kubelet.yml
# Steps on a drained worker. kubeadm runs only now, so that the old kubelet never restarts with the new configuration
# while the worker waits for its turn, or after an update of its host has failed.
- name: Update the operating system
  include_tasks: ../tasks/host-updates.yml
  when: kup.node.has_host_steps

- name: Upgrade the kubelet's configuration
  kubeadm: {command: node, version: "{{ kube_version }}", ignore_preflight_errors: "{{ kubeadm_ignore_preflight_errors }}"}

- import_tasks: kubelet.yml
