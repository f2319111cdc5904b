# kup-play: rollback/node.yml
# Restores the packages of a batch, with a drain where the kubelet changes.
- name: Roll back the packages
  when: kup.node.rollback.restores
  block:
    - import_tasks: ../tasks/node.yml
      vars:
        node_procedure: rollback
        node_steps: ../kubeadm/rollback-kubelet.yml
      when: kup.node.rollback.kubelet

    - import_tasks: ../kubeadm/rollback-kubelet.yml
      when: not kup.node.rollback.kubelet and kup.node.rollback.changes | length > 0
  rescue:
    - import_tasks: ../tasks/optional-hook.yml
      vars: {moment: on_failure}
  rescued_when: false
