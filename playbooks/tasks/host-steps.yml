# kup-play: tasks/host-steps.yml
# The steps on a drained node's operating system, in an upgrade and in a maintenance. Each of them can replace containerd.
- name: Record the state of containerd
  containerd_change: {state: recorded, pull: "{{ kup.node.work.changes_containerd or node_tasks | length > 0 }}"}

- name: Update the packages
  host_updates: {state: installed, exclude: "{{ kup.node.work.exclude }}", update_cache: false}
  when: kup.node.work.is_enabled and maintenance_packages

- name: Upgrade containerd
  include_tasks: ../kubeadm/containerd.yml
  when: kup.node.needs_containerd

- name: Keep the configuration of containerd
  containerd_change: {state: restored}

- name: Run your own tasks on the drained node
  include_tasks: "{{ kup.node.tasks_file }}"
  when: node_tasks | length > 0

- name: Check a new version of containerd
  containerd_change: {state: checked}
