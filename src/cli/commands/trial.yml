# The playbook of `kup-play trial`: the module, with the settings of the upgrade playbooks.
- name: Try a version on a copy of the cluster
  hosts: kube_control_plane[0]
  gather_facts: false
  become: true
  tasks:
    - name: Choose the version
      upgrade_path:
        version: "{{ kube_version }}"
        repository: "{{ kube_repository }}"
        programs: "{{ kube_programs }}"
      register: path
      # A complete version is tried as it is, even if no repository has those before it.
      when: kube_version is not match('[0-9]+[.][0-9]+[.][0-9]+')

    - name: Trial
      trial:
        version: "{{ path.steps | default([kube_version]) | last }}"
        # The default names the first step, not the target.
        package_version: "{{ kube_package_version if kube_package_version != kube_version ~ '-*' else omit }}"
        repository: "{{ kube_repository }}"
        programs: "{{ kube_programs }}"
        folder: "{{ host_backup_dir }}"
        keep_edits: "{{ keep_edits }}"
        drop_edits: "{{ drop_edits }}"
        patches: "{{ kubeadm_patches }}"
        ignore: "{{ precheck_ignore }}"
        manifests: "{{ trial_manifests }}"
        keep: "{{ trial_keep }}"
