# The playbook of `kup-play precheck`: the module, with the settings of the upgrade
# playbooks.
- name: Check that the cluster can be upgraded
  hosts: kube_control_plane:kube_node
  gather_facts: false
  become: true
  vars:
    required_groups: [kube_control_plane, kube_node]
  tasks:
    - name: Choose the version
      upgrade_path:
        version: "{{ kube_version }}"
        repository: "{{ kube_repository }}"
        programs: "{{ kube_programs }}"
      register: path
      # A complete version is checked as it is, even if no repository has those before it.
      when: kube_version is not match('[0-9]+[.][0-9]+[.][0-9]+')

    - name: Precheck
      precheck:
        version: "{{ path.steps | default([kube_version]) | last }}"
        # The default names the first step, not the target.
        package_version: "{{ kube_package_version if kube_package_version != kube_version ~ '-*' else omit }}"
        stepwise: true
        repository: "{{ kube_repository }}"
        programs: "{{ kube_programs }}"
        serial: "{{ worker_serial }}"
        order: "{{ worker_order }}"
        canary: "{{ worker_canary }}"
        force: "{{ drain_force }}"
        delete_emptydir_data: "{{ drain_delete_emptydir_data }}"
        budget_policy: "{{ drain_budget_policy }}"
        budget_policies: "{{ drain_budget_policies }}"
        backup_folder: "{{ host_backup_dir }}"
        certificate_days: "{{ precheck_certificate_days }}"
        require_images: "{{ precheck_require_images }}"
        pull_images: "{{ precheck_pull_images }}"
        containerd_version: "{{ containerd_version | default(omit, true) }}"
        addons: "{{ precheck_addons }}"
        renew_repository_key: "{{ renew_repository_key }}"
        keep_edits: "{{ keep_edits }}"
        drop_edits: "{{ drop_edits }}"
        patches: "{{ kubeadm_patches }}"
        ignore: "{{ precheck_ignore }}"
