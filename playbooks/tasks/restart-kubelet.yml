- name: Restart the kubelet
  systemd: {name: kubelet, state: restarted}

# Before 1.35, it reports its pods as not ready a moment after its start. The next node must not go before that is known.
- name: Wait for the kubelet's first report about its pods
  wait_for: {timeout: 5}
  when: not ansible_check_mode
