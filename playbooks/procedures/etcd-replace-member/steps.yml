# Steps on the node whose member is replaced.
- name: Check that the other members still have a quorum
  etcd_cluster: {purpose: replace, host: "{{ inventory_hostname }}"}

# Their caches can be from other data, so all components stop.
- name: Stop the control plane
  static_pods: {names: [kube-controller-manager, kube-scheduler, kube-apiserver, etcd], state: stopped}
  when: not etcd.joins

- name: Remove the member
  etcd_member: {state: removed, ids: "{{ etcd.removed }}"}
  delegate_to: "{{ etcd.source }}"

- name: Join the cluster
  control_plane_join: {state: joined}
  args: "{{ join_arguments }}"
  when: etcd.joins

- when: not etcd.joins
  block:
    - name: Add a learner
      etcd_member: {state: added, name: "{{ etcd.name }}", peer_url: "{{ etcd.peer_url }}"}
      delegate_to: "{{ etcd.source }}"
      register: learner

    - name: Move the old data aside
      etcd_member: {state: cleared, initial_cluster: "{{ learner.initial_cluster }}"}
      register: cleared

    - name: Show where the old data are
      debug:
        msg: "the old data are in {{ cleared.kept | join(' and ') }} on {{ inventory_hostname }}"
      when: cleared.kept | default([]) | length > 0

    - name: Start etcd
      static_pods: {names: [etcd], state: started}

- name: Let the member vote
  etcd_member: {state: promoted, name: "{{ etcd.name }}", timeout: "{{ ready_timeout }}"}
  delegate_to: "{{ etcd.source }}"

- name: Start the control plane
  static_pods: {names: [kube-apiserver, kube-controller-manager, kube-scheduler], state: started}
  when: not etcd.joins
