# kup-play: kubeadm/containerd-package.yml
# Installs containerd_version, or only downloads it.
#   kup_download_only: whether to do only that
- name: Read the installed packages
  package_facts:

# Docker's repository calls it containerd.io.
- name: Determine the package of containerd
  set_fact:
    kup_containerd_package: "{{ ['containerd.io', 'containerd'] | select('in', ansible_facts.packages) | first | default('') }}"

- name: Check that containerd comes from a package
  assert:
    that: kup_containerd_package | length > 0
    fail_msg: "cannot upgrade containerd: no package has installed it; set containerd_programs"
    quiet: true

- name: "{{ 'Download' if kup_download_only else 'Install' }} containerd {{ containerd_version }}"
  kube_packages:
    packages: ["{{ kup_containerd_package }}"]
    version: "{{ containerd_version | regex_search('[0-9.]+') }}[-~+.]*"
    state: "{{ 'downloaded' if kup_download_only else 'installed' }}"
    hold: false
    # It is not in the repository of Kubernetes.
    repository: null
