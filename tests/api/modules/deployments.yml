- name: Create the objects of a template, and wait for them
  kubernetes.core.k8s:
    template: {path: web.yml.j2, variable_start_string: '[[', variable_end_string: ']]'}
    wait: true
  vars: {replicas: 2}
  register: made
- assert:
    that:
      - made is changed
      - made.result.results | map(attribute='method') | list == ['create', 'create']
      - made.result.results[0].result.status.availableReplicas == 2
      - made.result.results[0].duration >= 0

- name: Add a label
  k8s:
    api_version: apps/v1
    kind: Deployment
    name: web
    definition: {metadata: {labels: {team: a}}}
- name: Add an annotation and a replica
  k8s:
    api_version: apps/v1
    kind: Deployment
    name: web
    definition: {metadata: {annotations: {by: test}}, spec: {replicas: 3}}
    wait: true
    wait_condition: {type: Available, status: true}
    wait_definition: {status: {availableReplicas: 3}}
  register: more
- name: Check that the label remains
  assert:
    that:
      - more is changed
      - more.method == 'update'
      - more.result.metadata.labels | dictsort == [('of', 'test'), ('team', 'a')]
      - more.result.status.availableReplicas == 3
- name: Repeat the change
  k8s:
    api_version: apps/v1
    kind: Deployment
    name: web
    definition: {metadata: {annotations: {by: test}}, spec: {replicas: 3}}
    wait: true
  register: same
  failed_when: same is changed

- name: Scale down
  kubernetes.core.k8s_scale:
    api_version: apps/v1
    kind: Deployment
    name: web
    namespace: default
    replicas: 2
    wait_timeout: 120
  register: scaled
- name: Scale only from five replicas
  k8s_scale:
    api_version: apps/v1
    kind: Deployment
    name: web
    current_replicas: 5
    replicas: 6
  register: unscaled
- assert:
    that:
      - scaled is changed
      - scaled.result.status.availableReplicas == 2
      - unscaled is not changed
      - unscaled.result.spec.replicas == 2

- name: Change the image and the labels
  k8s:
    definition:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: web, namespace: default}
      spec: {template: {metadata: {labels: {bad: 'yes'}}, spec: {containers: [{name: pause, image: 'k8s.gcr.io/nothing:1'}]}}}
    wait: true
    wait_definition: {metadata: {annotations: {deployment.kubernetes.io/revision: '2'}}}
- name: Roll back
  kubernetes.core.k8s_rollback: {api_version: apps/v1, kind: Deployment, name: web, namespace: default}
  register: back
- k8s_info: {api_version: apps/v1, kind: Deployment, name: web, namespace: default, wait: true}
  register: web
- assert:
    that:
      - back is changed
      - back.rollback_info[0].method == 'patch'
      - web.resources[0].spec.template.spec.containers[0].image == 'docker.io/library/pause:1'
      - web.resources[0].spec.template.metadata.labels | list == ['app']
      - web.resources[0].metadata.annotations.by == 'test'

- name: Delete the objects, and wait until they are gone
  k8s:
    state: absent
    api_version: "{{ item.api_version | default('v1') }}"
    kind: "{{ item.kind }}"
    name: "{{ item.name }}"
    delete_options: {propagationPolicy: Foreground, gracePeriodSeconds: 1}
    wait: true
  loop:
    - {api_version: apps/v1, kind: Deployment, name: web}
    - {kind: ConfigMap, name: web}
  register: removed
- assert:
    that: [removed is changed, (removed.results | first).duration >= 0]
- name: Delete a missing object
  k8s: {state: absent, kind: ConfigMap, name: web, wait: true}
  register: gone
  failed_when: gone is changed
