# kup-play: tasks/announce-drains.yml
# Shows before the prompt which nodes optional-drain.yml would drain. That file looks again, because the pods move.
#   kup_restarts_kubelet: whether this host's kubelet restarts, and the node is not drained in any case
- name: Predict whether the restart of the kubelet needs a drain
  kubelet_restart:
  check_mode: true
  register: kup_predicted
  # A repair works without it.
  failed_when: false
  when: kup_restarts_kubelet

- name: Plan the optional drains
  drain_plan: {nodes: "{{ kup_hosts }}", repair: true, optional: true}
  vars:
    kup_hosts: >-
      {{ ansible_play_hosts | zip(ansible_play_hosts | map('extract', hostvars, 'kup_predicted'))
         | selectattr('1.drain', 'defined') | selectattr('1.drain') | map('first') | list }}
  register: kup_optional
  failed_when: false
  when: kup_hosts | length > 0

- name: Show the optional drains
  debug:
    msg: "{{ kup_optional.lines }}"
  run_once: true
  when: kup_optional.lines is defined
