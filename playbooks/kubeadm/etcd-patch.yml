# kup-play: kubeadm/etcd-patch.yml
# The steps on a member of etcd that needs a later patch version before kubeadm installs its next minor version. Only the
# manifest changes, which kubeadm then writes anew. A member that does not get healthy returns to its previous image.
- name: Give etcd its patch version
  static_pods: {names: [etcd], state: started, image: "{{ kup.plan.etcd[inventory_hostname] }}", timeout: "{{ ready_timeout }}"}

- import_tasks: ../tasks/node-name.yml

- name: Wait until etcd runs its patch version
  control_plane_ready:
    node: "{{ kup.node.name }}"
    components: [etcd]
    images: {etcd: "{{ kup.plan.etcd[inventory_hostname] }}"}
    timeout: "{{ ready_timeout }}"
