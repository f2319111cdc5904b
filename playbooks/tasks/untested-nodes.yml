# kup-play: tasks/untested-nodes.yml
# Returns the nodes to service that an earlier run of a `node_procedure` has left without a passed test.
#   kup_may_fail: whether the run continues if the node fails again, because it works on that node
#   kup_was_tested: whether this run has already tested the node (optional)
- name: Find the nodes that have not passed their test
  cluster_test: {state: listed}
  register: kup_tests

- when: inventory_hostname in kup_tests.untested and not kup_was_tested | default(false)
  any_errors_fatal: true
  block:
    - block:
        - import_tasks: node-test.yml
      always:
        - name: Return the tested node to service
          kubectl_drain: {state: restored}

    - import_tasks: node-back.yml
  rescue:
    - name: Report that the node has failed again
      debug:
        msg: "warning: {{ inventory_hostname }} has not passed its test, so no other node is taken down before it"
      when: kup_may_fail
  rescued_when: kup_may_fail
