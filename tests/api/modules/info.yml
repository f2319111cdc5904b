- name: Read the version and the APIs
  kubernetes.core.k8s_cluster_info:
  register: about
- assert:
    that:
      - about.version.server.kubernetes.gitVersion is match('v1[.]')
      - about.apis['apps/v1'].Deployment.short_names == ['deploy']
      - about.apis['apps/v1'].Deployment.preferred
      - not about.apis['v1'].Node.namespaced

- name: Read the Lease of a node
  k8s_info: &lease
    api_version: coordination.k8s.io/v1
    kind: Lease
    namespace: kube-node-lease
    name: "{{ inventory_hostname }}"
  register: heard
- name: Wait until the kubelet renews its lease
  k8s_info:
    <<: *lease
    wait: true
    wait_changed_since: "{{ heard.resources }}"
  register: again
- assert:
    that: again.resources[0].spec.renewTime > heard.resources[0].spec.renewTime

- name: Wait for a container by its name
  k8s_info:
    kind: Pod
    namespace: default
    name: web
    wait: true
    wait_definition: {spec: {containers: [{name: main, imagePullPolicy: IfNotPresent}]}}
