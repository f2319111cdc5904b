# The playbook of `kup-play watch`.
- name: Watch the cluster
  hosts: kube_control_plane:kube_node
  gather_facts: false
  become: true
  vars:
    required_groups: [kube_control_plane]
  tasks:
    - name: Watch the cluster
      k8s_watch:
        interval: "{{ watch_interval }}"
        once: "{{ watch_once }}"
