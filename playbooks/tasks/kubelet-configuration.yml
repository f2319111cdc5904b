# Upgrades the configuration of a worker's kubelet, which keeps running. Each version of kubeadm converts only that of the
# version before it.
- name: Switch the package repository to this minor version
  kube_repository:
    version: "{{ kube_version }}"
    address: "{{ kube_repository | default('switch') }}"
  register: switched_repository
  when: kube_repository | default('switch') != 'keep'

# kubectl needs no drain, so it is installed ahead of the kubelet.
- name: Install kubeadm
  kube_packages:
    packages: "{{ ['kubeadm', 'kubectl'] if upgrades_kubelets else ['kubeadm'] }}"
    version: "{{ kube_package_version }}"
    programs: "{{ kube_programs }}"
    folder: "{{ host_backup_dir }}"
  # With --check, the repository is not switched, so that it does not have the version.
  when: not (ansible_check_mode and switched_repository | default({}) is changed)

- name: Upgrade the kubelet's configuration
  kubeadm:
    command: node
    version: "{{ kube_version }}"
    ignore_preflight_errors: "{{ kubeadm_ignore_preflight_errors }}"
