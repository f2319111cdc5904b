# Maintains the nodes of a batch that have something to do. The next batch starts only if everything still works.
- meta: end_host
  when: maintenance_work | length == 0

- name: Maintain the node
  block:
    - import_tasks: ../../tasks/node.yml
      vars: {node_procedure: maintenance, node_steps: ../procedures/maintenance/steps.yml, node_version: ""}

    - import_tasks: ../../tasks/data.yml

    - name: Check that everything works that worked before
      k8s_health: {report: true}
      args: "{{ health_arguments }}"
      run_once: true

    - name: Check your applications
      import_tasks: ../../tasks/app-checks.yml
      vars: {checks: "{{ app_checks }}"}
      run_once: true
  rescue:
    - import_tasks: ../../tasks/optional-hook.yml
      vars: {moment: on_failure}
  rescued_when: false
