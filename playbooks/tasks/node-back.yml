# kup-play: tasks/node-back.yml
# The steps on a node that is in service again.
- name: Test what needs the node in service
  node_test: {state: serving}
  when: kup.node.has_drain

- name: Run your own tasks after the node is back
  include_tasks: "{{ 'optional-hook.yml' if kup.node.is_repair else kup.hook }}"
  vars: {moment: after_node}
  when: kup.hook is not none
