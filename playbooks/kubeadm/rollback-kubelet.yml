# kup-play: kubeadm/rollback-kubelet.yml
# Restores the saved packages and kubelet configuration of a host, which is drained if its kubelet changes.
#   kup_has_packages: whether the package sources have the saved versions
- name: Restore the package versions
  include_tasks: ../tasks/package-step.yml
  vars:
    kup_packages: "{{ dict(kup_group, step='restore') }}"
  loop: "{{ kup.node.rollback.package_groups }}"
  loop_control: {loop_var: kup_group, label: "{{ kup_group.version }}"}
  when: kup_has_packages

- name: Restore the kubelet configuration
  host_state: {state: restored, parts: [kubelet]}
  args: "{{ kup.node.rollback.restore_kubelet }}"

- name: Restart the kubelet
  systemd: {name: kubelet, state: restarted, daemon_reload: true}
  when: kup.node.rollback.kubelet
