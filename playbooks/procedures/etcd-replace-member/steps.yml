# kup-play: procedures/etcd-replace-member/steps.yml
# Steps on the node whose member is replaced.
- name: Check that the other members still have a quorum
  etcd_cluster: {purpose: replace, host: "{{ inventory_hostname }}"}

# Their caches can be from other data, so all components stop.
- name: Stop the control plane
  static_pods: {names: [kube-controller-manager, kube-scheduler, kube-apiserver, etcd], state: stopped}
  when: not kup.etcd.joins

- name: Remove the member
  etcd_member: {state: removed, ids: "{{ kup.etcd.removed }}"}
  delegate_to: "{{ kup.etcd.source }}"

- name: Join the cluster
  control_plane_join: {state: joined, source: "{{ kup.etcd.source }}", peer_url: "{{ kup.etcd.peer_url }}"}
  when: kup.etcd.joins

- when: not kup.etcd.joins
  block:
    - name: Add a learner
      etcd_member: {state: added, name: "{{ kup.etcd.name }}", peer_url: "{{ kup.etcd.peer_url }}"}
      delegate_to: "{{ kup.etcd.source }}"
      register: kup_learner

    - name: Move the old data aside
      etcd_member: {state: cleared, initial_cluster: "{{ kup_learner.initial_cluster }}"}
      register: kup_cleared

    - name: Show where the old data are
      debug:
        msg: "the old data are in {{ kup_cleared.kept | join(' and ') }} on {{ inventory_hostname }}"
      when: kup_cleared.kept | default([]) | length > 0

    - name: Start etcd
      static_pods: {names: [etcd], state: started}

- name: Let the member vote
  etcd_member: {state: promoted, name: "{{ kup.etcd.name }}", timeout: "{{ ready_timeout }}"}
  delegate_to: "{{ kup.etcd.source }}"

- name: Start the control plane
  static_pods: {names: [kube-apiserver, kube-controller-manager, kube-scheduler], state: started}
  when: not kup.etcd.joins
