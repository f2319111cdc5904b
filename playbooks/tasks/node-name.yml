# kup-play: tasks/node-name.yml
# Sets `kup.node.name`. The pods of a control plane node end with the name of the node, which can differ from that of the host.
- name: Read the name of the node
  kubelet_status:
