# kup-play: procedures/recover/host.yml
# Gives a host the versions and the files that the plan has for it, and certificates that are valid.
- when: inventory_hostname in kup.recovery.hosts
  vars:
    kup_own: "{{ kup.recovery.hosts[inventory_hostname] }}"
  block:
    - name: Restore the package repositories
      recovery_files: &files
        src: "{{ kup.opened_backup }}/{{ kup_own.archive }}"
        aside: "{{ restore_folder }}/replaced-{{ kup.recovery.stamp }}"
      args: {only_sources: true}
      when: kup_own.packages | length > 0 and not kup.has_own_packages

    - name: Install the packages of each version
      include_tasks: packages.yml
      loop: "{{ kup_own.packages }}"
      loop_control: {loop_var: kup_group, label: "{{ kup_group.version }}"}

    - name: Restore the files
      recovery_files: *files

    - name: Pull the images of the static pods
      image_pull: {images: "{{ kup_own.images }}"}
      when: kup_own.images | length > 0

    - name: Restart containerd
      systemd: {name: containerd, state: restarted}
      when: kup_own.restarts_containerd

- name: Install a kubelet that the API servers support
  include_tasks: packages.yml
  vars: {kup_group: "{{ kup.recovery.kubelets[inventory_hostname] }}"}
  when: inventory_hostname in kup.recovery.kubelets

- name: Look for certificates that have expired
  expired_certificates:
  register: kup_expired

- import_tasks: ../renew-certificates/files.yml
  when: kup_expired.control_plane

- name: Renew the kubelet's certificates
  kubelet_certificates:
    state: renewed
    node: "{{ kup.recovery.hosts[inventory_hostname].node | default('') }}"
    signer: "{{ kup.restored_hosts[0] }}"
    configuration: "{{ kup.recovery.configuration }}"
  when: kup_expired.kubelet

# Before 1.35, a restarted kubelet reports its pods as not ready for a moment, so one that works is left alone. It notices the
# restore by the revision, unless etcd's tool was too old to raise that.
- name: Start the kubelet
  systemd:
    name: kubelet
    enabled: true
    daemon_reload: true
    state: "{{ 'restarted' if kup_is_changed else 'started' }}"
  vars:
    kup_is_changed: >-
      {{ inventory_hostname in kup.recovery.hosts or kup_expired.kubelet
         or inventory_hostname in kup.recovery.kubelets or inventory_hostname in kup.recovery.joined
         or not hostvars[kup.restored_hosts[0]].kup_restored.bumped | default(true) }}
