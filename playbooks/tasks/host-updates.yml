# kup-play: tasks/host-updates.yml
# Updates the packages and containerd of a drained node. host-tasks.yml has to follow.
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
