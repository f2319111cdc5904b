# kup-play: kubeadm/containerd.yml
# Upgrades containerd on a drained node.
- name: Install containerd
  import_tasks: containerd-package.yml
  vars: {kup_download_only: false}

- name: Restart containerd
  systemd: {name: containerd, state: restarted}

# The kubelet is also Ready if containerd cannot start pods with its configuration.
- name: Check that containerd can start a pod
  import_tasks: start-pod.yml
  when: kup.node.pause_image is not none and not ansible_check_mode
