# kup-play: tasks/host-work.yml
# What an upgrade does to a host besides Kubernetes: `kup.node.work`. The plan needs it.
- name: Look for updates of the host
  host_work: {upgrade: true}
  when: update_hosts or containerd_version | length > 0
