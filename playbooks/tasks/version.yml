# From here on, kube_target_version is the version to reach, and kube_version the next one on the way. Commands that only
# ask (only_asks) get the target in both.
- name: Choose the version
  upgrade_path:
    version: "{{ kube_version }}"
    step: "{{ upgrade_step }}"
    repository: "{{ kube_repository }}"
    programs: "{{ kube_programs }}"
    # A rollback restores one version, so each of them has its kubelets.
    kubelets: "{{ 'every' if rollback_automatically else kubelets }}"
    direct: "{{ only_asks | default(false) }}"
  register: upgrade_path
