# kup-play: procedures/maintenance/batch.yml
# Maintains the nodes of a batch that have something to do. The next batch starts only if everything still works.
- meta: end_host
  when: not kup.node.needs_drain

- name: Maintain the node
  block:
    - import_tasks: ../../tasks/node.yml
      vars: {node_procedure: maintenance, node_steps: ../procedures/maintenance/steps.yml}

    - import_tasks: ../../tasks/data.yml

    - name: Check that everything works that worked before
      k8s_health:
        before: "{{ kup.baseline or {} }}"
        timeout: "{{ 0 if ansible_check_mode else ready_timeout }}"
        report: true
      run_once: true

    - name: Check your applications
      import_tasks: ../../tasks/app-checks.yml
      vars: {kup_checks: "{{ app_checks }}"}
      run_once: true
  rescue:
    - import_tasks: ../../tasks/optional-hook.yml
      vars: {moment: on_failure}
  rescued_when: false
