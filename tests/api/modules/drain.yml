- name: Drain a node
  kubernetes.core.k8s_drain:
    name: w1
    delete_options:
      ignore_daemonsets: true
      delete_emptydir_data: true
      force: true
      terminate_grace_period: 1
      wait_timeout: 120
  register: drained
- name: List the remaining pods
  k8s_info:
    kind: Pod
    namespace: default
    label_selectors: [app=web]
    field_selectors: [spec.nodeName=w1]
  register: left
- name: Cordon the node again, and uncordon it twice
  k8s_drain: {name: w1, state: "{{ item }}"}
  loop: [cordon, uncordon, uncordon]
  register: marked
- assert:
    that:
      - drained is changed
      - drained.result is match('node w1 marked unschedulable[.] [1-9][0-9]* Pod[(]s[)] deleted from node[.]')
      - left.resources == []
      - marked.results | map(attribute='changed') | list == [false, true, false]
      - "marked.results | map(attribute='result') | list == [
        'node w1 already marked unschedulable.', 'node w1 marked schedulable.',
        'node w1 already marked schedulable.']"
