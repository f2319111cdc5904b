# Restores the saved packages and kubelet configuration of a host, which is drained if its kubelet changes.
- name: Restore the package versions
  kube_packages: {packages: ["{{ item.key }}"], version: "{{ item.value }}", allow_downgrade: true}
  args: "{{ program_arguments }}"
  loop: "{{ back.packages | dict2items }}"
  loop_control:
    label: "{{ item.key }} {{ item.value }}"
  # With --check, the package sources are not restored, so that they do not have the versions.
  when: not (ansible_check_mode and (sources is changed or back.joined))

- name: Restore the kubelet configuration
  host_state: {parts: [kubelet]}
  args: "{{ back.restore_kubelet }}"

- name: Restart the kubelet
  systemd: {name: kubelet, state: restarted, daemon_reload: true}
  when: back.kubelet
