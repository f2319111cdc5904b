- name: Read a kind of another group, also by its short name
  kubernetes.core.k8s_info: {kind: "{{ item }}", namespace: default}
  loop: [Deployment, deploy]
  register: found
- assert:
    that: item.resources | map(attribute='metadata.name') | list == ['web']
  loop: "{{ found.results }}"

- name: Read a kind that the cluster lacks, and one in another version
  kubernetes.core.k8s_info: "{{ item }}"
  loop: [{kind: Widget}, {kind: Deployment, api_version: v2}, {kind: Deployment, api_version: batch/v1}]
  register: missing
- assert:
    that: not item.api_found
  loop: "{{ missing.results }}"

- name: Create an object of another group
  kubernetes.core.k8s: {kind: Lease, namespace: default, name: mine}
  register: created
- assert:
    that: created.result.apiVersion == 'coordination.k8s.io/v1'

- name: Delete it twice, and wait
  kubernetes.core.k8s: {kind: Lease, namespace: default, name: mine, state: absent, wait: true}
  loop: [1, 2]
  register: deleted
- name: Delete a Service
  kubernetes.core.k8s: {kind: Service, namespace: default, name: web, state: absent}
  register: service
- assert:
    that:
      - deleted.results[0].result.status == 'Success'
      - deleted.results[1].result == {}
      - service.result.kind == 'Service'
