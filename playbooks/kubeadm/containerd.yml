# kup-play: kubeadm/containerd.yml
# Upgrades containerd on a drained node.
- name: Install containerd
  import_tasks: containerd-package.yml
  vars: {kup_download_only: false}

- name: Restart containerd
  systemd: {name: containerd, state: restarted}
