# The trial of an upgrade, and of `kup-play trial`, whose options set trial_manifests and trial_keep.
- name: Start the new version on a copy of the cluster
  trial:
    version: "{{ kube_version }}"
    step: "{{ upgrade_step }}"
    package_version: "{{ kube_package_version }}"
    repository: "{{ kube_repository }}"
    programs: "{{ kube_programs }}"
    folder: "{{ host_backup_dir }}"
    keep_edits: "{{ keep_edits }}"
    drop_edits: "{{ drop_edits }}"
    patches: "{{ kubeadm_patches }}"
    ignore: "{{ precheck_ignore }}"
    manifests: "{{ trial_manifests | default(omit) }}"
    keep: "{{ trial_keep | default(omit) }}"
  register: tried
