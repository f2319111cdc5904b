# kup-play: kubeadm/kubelet.yml
# Steps on a drained node. The reboot comes last, so that the old kubelet never starts with the new configuration.
- name: Work on the operating system
  include_tasks: ../tasks/host-tasks.yml
  when: kup.node.has_host_steps

- name: Install kubelet and kubectl
  include_tasks: ../tasks/package-step.yml
  vars:
    kup_packages: {step: install, names: [kubelet, kubectl], version: "{{ kube_version }}"}

- name: Reboot if necessary
  include_tasks: ../tasks/reboot.yml
  when: kup.node.work.is_enabled

- name: Restart the kubelet
  systemd: {name: kubelet, state: restarted, daemon_reload: true}
  when: not kup.node.has_rebooted
