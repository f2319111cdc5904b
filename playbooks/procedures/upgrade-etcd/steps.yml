# kup-play: procedures/upgrade-etcd/steps.yml
# A member that does not get healthy returns to its previous version, and the run ends. The next upgrade of Kubernetes writes
# a manifest anew, unless the etcd that belongs to it is older.
- name: Change the image in the manifest
  static_pods: {names: [etcd], state: started, image: "{{ etcd_image }}", timeout: "{{ ready_timeout }}"}
  when: etcd_image | length > 0

- name: Install etcd from its archive
  etcd_archive: {state: installed}
  when: etcd_programs | length > 0
