# kup-play: tasks/host-tasks.yml
# Runs node_tasks on a drained node. Like host-updates.yml before it, they can replace containerd.
- name: Run your own tasks on the drained node
  include_tasks: "{{ kup.node.tasks_file }}"
  when: node_tasks | length > 0

- name: Check a new version of containerd
  containerd_change: {state: checked}
