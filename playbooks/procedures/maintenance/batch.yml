# kup-play: procedures/maintenance/batch.yml
# Maintains the nodes of a batch that have something to do.
- meta: end_host
  when: not kup.node.needs_drain

- name: Maintain the node
  block:
    - import_tasks: ../../tasks/node.yml
      vars: {node_procedure: maintenance, node_steps: ../procedures/maintenance/steps.yml}

    - import_tasks: ../../tasks/soak.yml
      when: "'kube_control_plane' not in group_names"

    - import_tasks: ../../tasks/after-batch.yml

    - import_tasks: ../../tasks/delete-downloads.yml
  rescue:
    - import_tasks: ../../tasks/optional-hook.yml
      vars: {moment: on_failure}
  rescued_when: false
