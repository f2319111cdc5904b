- name: Create accounts with the rights that the modules need with Ansible
  k8s:
    definition:
      - {apiVersion: "{{ rbac }}", kind: ClusterRole, metadata: {name: "{{ item.key }}"}, rules: "{{ item.value }}"}
      - apiVersion: "{{ rbac }}"
        kind: ClusterRoleBinding
        metadata: {name: "{{ item.key }}"}
        roleRef: {kind: ClusterRole, name: "{{ item.key }}"}
        subjects: [{kind: User, name: "{{ item.key }}"}]
  vars:
    rbac: rbac.authorization.k8s.io/v1
  with_dict:
    creator:
      - {apiGroups: [""], resources: [configmaps], verbs: [get, create]}
    scaler:
      - {apiGroups: [apps], resources: [deployments], verbs: [get]}
      - {apiGroups: [apps], resources: [deployments/scale], verbs: [patch]}
    drainer:
      - {apiGroups: [""], resources: [nodes], verbs: [get, patch]}
      - {apiGroups: [""], resources: [pods], verbs: [get, list]}
      - {apiGroups: [""], resources: [pods/eviction], verbs: [create]}

- name: Wait until the last of these rights has an effect
  k8s_info: {kind: Node, name: w1, impersonate_user: drainer}
  register: node
  retries: 100
  delay: 1

- k8s: {kind: ConfigMap, namespace: default, name: note, wait: true, impersonate_user: creator}
  register: created

- k8s: {kind: ConfigMap, namespace: default, name: note, state: absent, impersonate_user: creator}
  register: refused
  ignore_errors: true

- k8s_scale: {kind: Deployment, namespace: default, name: web, replicas: 3, wait_timeout: 120, impersonate_user: scaler}
  register: scaled

- k8s_drain: {name: w1, impersonate_user: drainer}

- k8s_info: {kind: Pod, field_selectors: [spec.nodeName=w1]}
  register: left

- k8s_drain: {name: w1, state: uncordon, impersonate_user: drainer}

- assert:
    that:
      - created.method == 'create'
      - refused.reason == 'Forbidden'
      - scaled.result.spec.replicas == 3
      - left.resources == []
