- name: Add taints
  kubernetes.core.k8s_taint: &taint
    name: w2
    taints:
      - {key: test, value: '1', effect: NoSchedule}
      - {key: test, value: '1', effect: PreferNoSchedule}
  register: tainted
- name: Add them again
  k8s_taint: *taint
  register: tainted_again
- name: Change a value
  k8s_taint: {name: w2, taints: [{key: test, value: '2', effect: NoSchedule}]}
  register: valued
- name: Remove the taints
  k8s_taint: {name: w2, state: absent, taints: [{key: test}]}
  register: untainted
- name: Remove them again
  k8s_taint: {name: w2, state: absent, taints: [{key: test}]}
  register: untainted_again
- k8s_info: {kind: Node, name: w2}
  register: w2
- k8s_taint: {name: nobody, taints: [{key: a, effect: NoSchedule}]}
  register: nobody
  ignore_errors: true
- assert:
    that:
      - tainted is changed and tainted_again is not changed
      - tainted.result.spec.taints | map(attribute='effect') | list == ['NoSchedule', 'PreferNoSchedule']
      - valued is changed
      - valued.result.spec.taints | map(attribute='value') | sort | list == ['1', '2']
      - untainted is changed and untainted_again is not changed
      - w2.resources[0].spec.taints is not defined
      - nobody.msg == "Node 'nobody' has not been found."
