- name: Define a kind
  k8s:
    definition:
      apiVersion: apiextensions.k8s.io/v1
      kind: CustomResourceDefinition
      metadata: {name: toys.kup-play.test}
      spec:
        group: kup-play.test
        scope: Namespaced
        names: {kind: Toy, plural: toys, singular: toy, listKind: ToyList}
        versions:
          - name: v1
            served: true
            storage: true
            schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
    wait: true
    wait_condition: {type: Established}
- name: Wait for discovery, which lists an established kind a moment later
  k8s_cluster_info:
  register: about
  until: "'kup-play.test/v1' in about.apis"
  retries: 120
  delay: 1
- name: Create and change an object of that kind
  k8s:
    api_version: kup-play.test/v1
    kind: Toy
    name: ball
    definition: {spec: {size: "{{ item }}"}}
    wait: true
  loop: [1, 2]
  register: toys
- assert:
    that:
      - toys.results | map(attribute='method') | list == ['create', 'update']
      - toys.results[1].result.spec.size | int == 2

- name: Delete the kind, and wait until it is gone
  k8s:
    state: absent
    api_version: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    name: toys.kup-play.test
    delete_options: {propagationPolicy: Foreground, gracePeriodSeconds: 1}
    wait: true
  register: removed
  failed_when: removed is failed or removed is not changed
