# kup-play: tasks/version.yml
# From here on, kube_target_version is the version to reach, and kube_version the next one on the way. Commands that only
# ask get the target in both.
- name: Choose the version
  upgrade_path:
    # A rollback restores one version, so each of them has its kubelets.
    kubelets: "{{ 'every' if rollback_automatically else kubelets }}"
    direct: "{{ kup.only_asks }}"
  register: upgrade_path
