# kup-play: procedures/reconfigure/restart.yml
# Gives a node the settings that are `applied` or `restored`, as `kup_settings_state` says.
- name: Write the files, and wait for the control plane
  node_settings: {state: "{{ kup_settings_state }}", part: files, plan: "{{ kup.reconfiguration }}", timeout: "{{ reconfigure_timeout }}"}
  when: kup.node.reconfiguration.files

- when: kup.node.reconfiguration.checkpoints
  block:
    - name: Stop the kubelet
      systemd: {name: kubelet, state: stopped}

    - name: Delete the kubelet's checkpoints of CPUs and memory
      file: {path: "/var/lib/kubelet/{{ item }}_manager_state", state: absent}
      loop: [cpu, memory]

- when: kup.node.reconfiguration.kubelet
  block:
    - import_tasks: ../../tasks/restart-kubelet.yml

    - name: Wait until the kubelet reports
      node_ready: {timeout: "{{ reconfigure_timeout }}"}

- name: Restart kube-proxy
  node_settings: {state: "{{ kup_settings_state }}", part: proxy, plan: "{{ kup.reconfiguration }}", timeout: "{{ reconfigure_timeout }}"}
  when: kup.reconfiguration.proxy
