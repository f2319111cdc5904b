# kup-play: procedures/recover/packages.yml
# Installs `kup_packages`. In a backup from a soak, the kubelet comes from the repository of another minor version than kubeadm.
- name: Switch the package repository to this minor version
  kube_repository:
    version: "{{ kup_packages.version }}"
    address: "{{ 'keep' if kube_repository == 'keep' else 'switch' }}"

- name: Install the recorded version
  kube_packages:
    packages: "{{ kup_packages.names }}"
    version: "{{ kup_packages.package_version }}"
    allow_downgrade: true
    hold: "{{ kup_own.hold | default(false) }}"
