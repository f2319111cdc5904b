# kup-play: tasks/pod-start.yml
# The upgrade replaces static pods, kube-proxy and CoreDNS, and its drains need nodes that start the evicted pods.
- name: Check that the nodes can start pods
  pod_start: {hosts: "{{ kup.plan.hosts }}", addons: true}
  when: kup.has_work
