# Restores the package sources of one host, also if nothing else was changed on it yet, and downloads the saved
# versions. A node is then out of service only for its restart, and if a download fails, nothing was rolled back.
- name: Check the packages
  when: back.state | length > 0
  vars:
    back: "{{ rollback.hosts[inventory_hostname] }}"
  block:
    - name: Restore the package sources
      host_state:
        state: restored
        path: "{{ back.kubelet_state }}"
        parts: [sources]
      register: sources

    # The saved key can have expired since.
    - name: Renew the key of the package repository
      kube_repository_key:
      failed_when: false
      when: renew_repository_key

    # The saved sources can be those of the next version, if they were switched by hand before the backup. They are
    # then switched to the previous one.
    - name: Check that the previous version is available
      kube_repository:
        version: "{{ rollback.kubelet_version }}"
        address: "{{ 'keep' if kube_repository | default('switch') == 'keep' else 'switch' }}"
      register: previous_repository
      failed_when: previous_repository is failed and not sources.packages_cached
      when: not ansible_check_mode

    - name: Download the saved versions
      kube_packages:
        packages: ["{{ item.key }}"]
        version: "{{ item.value }}"
        programs: "{{ kube_programs }}"
        folder: "{{ host_backup_dir }}"
        state: downloaded
        allow_downgrade: true
      loop: "{{ back.packages | dict2items }}"
      loop_control:
        label: "{{ item.key }} {{ item.value }}"
      # With --check, the package sources are not restored, so that they do not have the versions.
      when: back.changes | default({}) | length > 0 and not (ansible_check_mode and sources is changed)
