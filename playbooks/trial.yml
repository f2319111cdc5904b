# Starts the new version on a copy of the cluster, and stops the upgrade if it does not work there. The copy is isolated
# on the first control plane, and leaves nothing behind.
- name: Try the new version
  hosts: kube_control_plane[0]
  become: true
  gather_facts: false
  tasks:
    - name: Start the new version on a copy of the cluster
      trial:
        version: "{{ kube_version }}"
        package_version: "{{ kube_package_version }}"
        repository: "{{ kube_repository }}"
        programs: "{{ kube_programs }}"
        folder: "{{ host_backup_dir }}"
        keep_edits: "{{ keep_edits }}"
        drop_edits: "{{ drop_edits }}"
        patches: "{{ kubeadm_patches }}"
        ignore: "{{ precheck_ignore }}"
      register: tried
      when: trial and upgrade_needed | default(true)

    - name: Show the findings of the trial
      debug:
        msg: "{{ tried.lines }}"
      when: tried.lines | default([]) | length > 0
