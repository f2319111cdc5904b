- name: Create a ConfigMap
  k8s: {definition: {kind: ConfigMap, metadata: {name: web, labels: {of: test}}, data: {a: '1', b: '2'}}}

- name: Change a value by its path
  kubernetes.core.k8s_json_patch:
    kind: ConfigMap
    namespace: default
    name: web
    patch: [{op: replace, path: /data/a, value: '9'}, {op: remove, path: /data/b}]
  register: patched
- assert:
    that: [patched is changed, patched.result.data == dict(a='9')]

- name: Replace the object
  k8s:
    kind: ConfigMap
    name: web
    force: true
    definition: {metadata: {labels: {of: test}}, data: {c: '3'}}
  register: replaced
- assert:
    that: [replaced is changed, replaced.method == 'replace', replaced.result.data == dict(c='3')]
- name: Apply, and apply without what was applied before
  k8s:
    kind: ConfigMap
    name: web
    apply: true
    server_side_apply: {field_manager: tester, force_conflicts: true}
    definition: {data: "{{ item }}"}
  loop: [{d: '4', e: '5'}, {d: '4'}]
  register: applied
- assert:
    that: applied.results[1].result.data == dict(c='3', d='4')
- name: Patch a missing object
  k8s: {kind: ConfigMap, name: none, state: patched, definition: {data: {a: '1'}}}
  register: unpatched
- assert:
    that: [unpatched is not changed, unpatched.warnings | length == 1]

- name: Continue after an invalid object
  k8s:
    continue_on_error: true
    definition:
      - {kind: Nothing, metadata: {name: a}}
      - {kind: ConfigMap, metadata: {name: web, labels: {of: test}}, data: {f: '6'}}
  register: two
- assert:
    that:
      - two is changed
      - "'Nothing' in two.result.results[0].error.msg"
      - two.result.results[1].result.data.f == '6'

- name: Report an object that does not become ready
  k8s_info:
    kind: ConfigMap
    name: web
    wait: true
    wait_timeout: 5
    wait_definition: {data: {f: '7'}}
  register: late
  ignore_errors: true
- assert:
    that:
      - late is failed
      - late.msg.startswith('ConfigMap web did not become Ready with {"data":{"f":"7"}} within 5 seconds')

- name: Report a change whose condition is not met
  k8s:
    definition: {kind: ConfigMap, metadata: {name: web}, data: {g: '1'}}
    wait: true
    wait_timeout: 1
    wait_condition: {type: Never}
  register: never
  ignore_errors: true
- name: Create an object with an invalid name
  k8s: {definition: {kind: ConfigMap, metadata: {name: 'not a name'}}}
  register: unnamed
  ignore_errors: true
- assert:
    that:
      - never is failed and never is changed
      - never.method == 'update' and never.result.data.g == '1'
      - unnamed.reason == 'Unprocessable Entity'
