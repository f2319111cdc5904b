# The playbook of `kup-play versions`.
- name: Read the versions of the cluster
  hosts: kube_control_plane:kube_node
  gather_facts: false
  become: true
  vars:
    required_groups: [kube_control_plane]
  tasks:
    - name: Read the versions
      k8s_versions:
