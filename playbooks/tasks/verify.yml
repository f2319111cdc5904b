# Checks nodes, control plane components, workloads and your own applications, and if verify_image is set, that a
# pod can start.
- name: Read the nodes
  k8s_info:
    api_version: v1
    kind: Node
  register: nodes

- name: Determine the expected version
  set_fact:
    expected_version: >-
      {{ 'v' ~ verify_version if verify_version | length > 0 else
         (nodes.resources | selectattr('metadata.name', 'equalto', inventory_hostname) | first).status.nodeInfo.kubeletVersion }}
    expected_kubelet: "{{ 'v' ~ verify_kubelet_version if verify_kubelet_version | length > 0 else '' }}"

# Nodes that are not in the inventory were not changed and are not checked.
- name: Check that every node is Ready and has the expected version
  assert:
    that:
      - item.status.nodeInfo.kubeletVersion == (expected_kubelet or expected_version) or not upgrades_kubelets
      - (item.status.conditions | selectattr('type', 'equalto', 'Ready') | first).status == 'True'
      - item.metadata.annotations['kup-play.dev/cordoned-before'] is not defined
    fail_msg: >-
      node {{ item.metadata.name }} runs kubelet {{ item.status.nodeInfo.kubeletVersion }}; expected
      {{ expected_kubelet or expected_version }}, Ready, and not cordoned by kup-play
    quiet: true
  loop: "{{ nodes.resources | selectattr('metadata.name', 'in', groups['kube_control_plane'] + groups['kube_node'] | default([])) | list }}"
  loop_control:
    label: "{{ item.metadata.name }}"
  when: not ansible_check_mode

- name: Read the control plane pods
  k8s_info:
    api_version: v1
    kind: Pod
    namespace: kube-system
    label_selectors: ["component in (etcd, kube-apiserver, kube-controller-manager, kube-scheduler)"]
    wait: "{{ not ansible_check_mode }}"
    wait_timeout: "{{ ready_timeout }}"
  register: components

- name: Check that every control plane component has the expected version
  assert:
    that:
      - item.metadata.labels.component == 'etcd' or item.spec.containers[0].image.endswith(':' ~ expected_version)
      - item.status.containerStatuses | map(attribute='ready') | min
    fail_msg: "{{ item.metadata.name }} runs {{ item.spec.containers[0].image }} and is {{ item.status.phase }}"
    quiet: true
  loop: "{{ components.resources }}"
  loop_control:
    label: "{{ item.metadata.name }}"
  when: not ansible_check_mode

- name: Check that a pod can start
  when: verify_image | length > 0 and verify_pod | bool and not ansible_check_mode
  block:
    - name: Start a test pod
      k8s:
        state: present
        definition:
          apiVersion: v1
          kind: Pod
          metadata:
            name: kup-play-verify
            namespace: default
          spec:
            restartPolicy: Never
            terminationGracePeriodSeconds: 1
            # The cluster's own taints, but not those of nodes that do not work or are cordoned.
            tolerations: >-
              {{ nodes.resources | map(attribute='spec') | selectattr('taints', 'defined') | map(attribute='taints')
                 | flatten | rejectattr('key', 'search', '^node\.([a-z]+\.)?kubernetes\.io/') | unique | list }}
            containers:
              - name: sleep
                image: "{{ verify_image }}"
                imagePullPolicy: IfNotPresent
                command: [sleep, "300"]
        wait: true
      changed_when: false
  always:
    - name: Delete the test pod
      k8s:
        state: absent
        api_version: v1
        kind: Pod
        namespace: default
        name: kup-play-verify
      changed_when: false

- name: Check that everything works that worked before
  k8s_health:
    before: "{{ health_before | default({}) }}"
    ignore: "{{ health_ignore }}"
    timeout: "{{ 0 if ansible_check_mode else ready_timeout }}"
    # The next version replaces kube-proxy again.
    accept_rollouts: "{{ not upgrades_kubelets }}"
  register: health_after

- name: Show what does not work
  debug:
    msg: "{{ health_after.lines }}"
  when: health_after.unhealthy | length > 0

- name: Check your applications
  import_tasks: app-checks.yml
  vars:
    checks: "{{ app_checks }}"
