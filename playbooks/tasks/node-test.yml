# kup-play: tasks/node-test.yml
# The last steps on a node that is out of service. If one of them fails, the node stays cordoned.
- when: kup.hook is not none
  vars: {moment: before_uncordon}
  block:
    - name: Run your own tasks before the node is uncordoned
      include_tasks: "{{ 'optional-hook.yml' if kup.node.is_repair else kup.hook }}"

    - name: Run the handlers that the hook has notified
      meta: flush_handlers
  rescue:
    - name: Keep the node cordoned
      node_test: {state: failed, reason: the hook before_uncordon has not completed}
      when: kup.node.has_drain
  rescued_when: false

- name: Test the node
  node_test: {state: passed}
  when: kup.node.has_drain
