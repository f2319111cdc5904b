# kup-play: kubeadm/containerd.yml
# Upgrades containerd on a drained node.
- name: Install containerd
  import_tasks: containerd-package.yml
  vars: {kup_download_only: false}
  when: not kup.node.work.uses_containerd_archive

- name: Restart containerd
  systemd: {name: containerd, state: restarted}
  when: not kup.node.work.uses_containerd_archive

- name: Install containerd from its archive
  containerd_archive: {state: installed, version: "{{ containerd_version }}"}
  when: kup.node.work.uses_containerd_archive
