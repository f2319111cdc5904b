# kup-play: tasks/restart-kubelet.yml
- name: Restart the kubelet
  systemd: {name: kubelet, state: restarted}

# Before 1.35, it reports its pods as not ready a moment after its start. The next node must not go before that is known.
- name: Wait for the kubelet's first report about its pods
  wait_for: {timeout: 5}
  when: not ansible_check_mode

- name: Read how long the kubelet has been running
  kubelet_status:
  register: kup_restarted_kubelet

- name: Check that the kubelet has kept running
  assert:
    that: kup_restarted_kubelet.seconds | default(0, true) >= 4
    fail_msg: "the kubelet crash-loops: read 'journalctl -u kubelet' on {{ inventory_hostname }}"
    quiet: true
  when: not ansible_check_mode
