- k8s:
    state: patched
    definition:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: web, namespace: default}
      spec: {template: {metadata: {annotations: {release: '2'}}}}
- rollout: {command: wait, kind: Deployment, name: web}
- rollout: {command: undo, kind: Deployment, name: web}
  register: undone
- rollout: {command: history, kind: Deployment, name: web}
  register: history
- assert:
    that:
      - undone is changed and undone.previous_revision == 2 and undone.revision == 3
      - history.revisions | map(attribute='revision') | list == [3, 2]
- rollout: {command: pause, kind: Deployment, name: web}
- rollout: {command: undo, kind: Deployment, name: web}
  register: paused
  failed_when: "'it is paused' not in paused.msg"
- rollout: {command: resume, kind: Deployment, name: web}
- k8s_health:
  register: health
- assert:
    that: health.unhealthy | selectattr('object', 'match', 'default/') | list == []
