# kup-play: rollback/cordons.yml
- name: Test any nodes that are still cordoned
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    - import_tasks: ../tasks/untested-nodes.yml
      vars: {node_procedure: rollback, kup_may_fail: true, kup_was_tested: "{{ kup.node.needs_drain }}"}
      when: kup.rollback.phases.packages

    # A restored snapshot has lost the cordons.
    - name: Keep the nodes cordoned that are left out, and uncordon those that have caught up
      left_out_nodes: {nodes: "{{ kup.rollback.ahead }}", newer: "{{ kup.rollback.phases.packages }}"}
