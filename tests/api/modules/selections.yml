- k8s: {kind: Namespace, name: shop}
- module_defaults:
    k8s: &maps {kind: ConfigMap, namespace: shop}
    k8s_info: *maps
  block:
    - {k8s: {src: "{{ url }}"}, check_mode: true, register: checked}
    - {k8s: {src: "{{ url }}"}, register: loaded}
    - {k8s: {src: "{{ url }}-missing"}, register: missing, ignore_errors: true}
    - assert: {that: [checked is changed, loaded is changed, loaded.result.metadata.name == 'network', "'404' in missing.msg"]}

    - k8s:
        definition: {metadata: {name: "{{ item.key }}", labels: {keep: "{{ item.value }}"}}}
        label_selectors: [keep != maybe]
      with_dict: {a: never, b: never, c: always, d: maybe}
    - k8s: {state: absent, name: a, label_selectors: [keep=never]}
    - {k8s: {state: absent, label_selectors: [keep=never]}, register: deleted}
    - {k8s: {state: absent}, register: unnamed, ignore_errors: true}
    - {k8s: {state: absent, name: "", delete_all: true}, register: empty, ignore_errors: true}
    - {k8s_info: {label_selectors: [keep], metadata_only: true, hidden_fields: [metadata.labels]}, register: left}
    - assert:
        that:
          - deleted.result | length == 1 and unnamed is failed and empty is failed
          - left.resources | map(attribute='metadata.name') == ['c']
          - left.resources[0].metadata.labels is undefined

    - {k8s: {generate_name: note-, definition: {data: {a: b}}, hidden_fields: [data]}, register: generated}
    - {k8s: {name: note, definition: {data: {a: b}}, append_hash: true}, register: hashed}
    - {k8s: {name: typo, definition: {dta: {a: b}}, validate: {fail_on_error: true}}, register: invalid, ignore_errors: true}
    - k8s: {name: c, definition: {data: {a: b}}, validate: {fail_on_error: true}}
    - assert:
        that:
          - generated.result.metadata.name is match('note-.') and generated.result.data is undefined
          - hashed.result.metadata.name is match('note-.{10}$')
          - invalid is failed and 'dta' in invalid.msg

    - k8s: {state: absent, delete_all: true}
    - {k8s_info: {field_selectors: [metadata.name!=kube-root-ca.crt]}, register: left}
    - assert: {that: not left.resources}

- k8s:
    definition:
      kind: ReplicationController
      metadata: {name: "{{ item }}", labels: {tier: "{{ item[0] }}"}}
      spec: {replicas: 1, template: {metadata: {labels: {app: "{{ item }}"}}, spec: {containers: [{name: app, image: app}]}}}
  loop: [a1, a2, b1]
- {k8s_scale: {kind: ReplicationController, label_selectors: [tier=a], replicas: 0, wait: false}, register: several}
- {k8s_scale: {definition: {kind: ReplicationController, metadata: {name: b1}}, replicas: 0, wait: false}, register: one}
- assert: {that: ["several.results | map(attribute='result.spec.replicas') == [0, 0]", one is changed]}
