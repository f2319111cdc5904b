# Parts of the run's state that hooks can also read under these names, unless the user has variables with them. The
# playbooks themselves read `kup`.
upgrade_needed: "{{ kup.has_work }}"
outdated:
  nodes: "{{ kup.plan.drained }}"
  containerd: "{{ kup.plan.containerd }}"
backup_began: "{{ kup.backup_began }}"
back: "{{ kup.node.rollback }}"
node_version: "{{ kup.node.kubelet_version }}"
