# kup-play: kubeadm/rollback-kubelet.yml
# Restores the saved packages and kubelet configuration of a host, which is drained if its kubelet changes.
#   kup_has_packages: whether the package sources have the saved versions
- name: Restore the package versions
  kube_packages: {packages: ["{{ item.key }}"], version: "{{ item.value }}", allow_downgrade: true, repository: null}
  loop: "{{ kup.node.rollback.packages | dict2items }}"
  loop_control:
    label: "{{ item.key }} {{ item.value }}"
  when: kup_has_packages

- name: Restore the kubelet configuration
  host_state: {state: restored, parts: [kubelet]}
  args: "{{ kup.node.rollback.restore_kubelet }}"

- name: Restart the kubelet
  systemd: {name: kubelet, state: restarted, daemon_reload: true}
  when: kup.node.rollback.kubelet
