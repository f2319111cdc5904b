# kup-play: kubeadm/packages.yml
# All that kup-play does with the packages of Kubernetes. docs/guides/edit-playbooks.md shows a replacement. `kup_packages` has:
#   step: fetch (while the node is in service), install (a later version) or restore (an earlier one)
#   names: some of kubeadm, kubelet and kubectl; kube_packages finds their packages, also under other names
#   version: such as 1.34.9
#   package_version: the package manager's name for an earlier version, such as 1.33.4-1.1; undefined in an upgrade
#   package_names: the package that each program had in that version, if the backup has recorded it
- when: kup_packages.package_version is undefined
  block:
    - name: Renew the key of the Kubernetes repository
      kube_repository_key:
      when: kup_packages.step == 'fetch' and renew_repository_key

    # A playbook on its own has no step fetch.
    - name: Switch to the repository of {{ kup_packages.version }}
      kube_repository: {version: "{{ kup_packages.version }}", address: "{{ kube_repository }}"}
      when: kube_repository != 'keep' and 'kubeadm' in kup_packages.names

    # The step prepare shortens a drain. Only a file with kube_packages gets it.
    - name: "{{ kup_packages.step | capitalize }} {{ kup_packages.names | join(', ') }} {{ kup_packages.version }}"
      kube_packages:
        packages: "{{ kup_packages.names }}"
        version: "{{ kube_package_version }}"
        state: "{{ {'fetch': 'downloaded', 'prepare': 'prepared', 'install': 'installed'}[kup_packages.step] }}"

- when: kup_packages.package_version is defined
  block:
    # The saved key can have expired since.
    - name: Renew the key of the Kubernetes repository
      kube_repository_key:
      failed_when: false
      when: kup_packages.step == 'fetch' and renew_repository_key

    # The saved sources can be those of the next version, if they were switched by hand before the backup.
    - name: Switch to the repository of {{ kup_packages.repository | default(kup_packages.version) }}
      kube_repository:
        version: "{{ kup_packages.repository | default(kup_packages.version) }}"
        address: "{{ 'keep' if kube_repository == 'keep' else 'switch' }}"
        package_names: "{{ kup_packages.package_names | default(omit) }}"
      register: kup_previous_repository
      failed_when: kup_previous_repository is failed and not kup_packages.is_cached | default(false)
      when: kup_packages.step == 'fetch' and not ansible_check_mode

    - name: "{{ kup_packages.step | capitalize }} {{ kup_packages.names | join(', ') }} {{ kup_packages.version }}"
      kube_packages:
        packages: "{{ kup_packages.names }}"
        package_names: "{{ kup_packages.package_names | default(omit) }}"
        version: "{{ kup_packages.package_version }}"
        state: "{{ 'downloaded' if kup_packages.step == 'fetch' else 'installed' }}"
        allow_downgrade: true
        hold: "{{ kup_packages.hold | default(true) }}"
        repository: null
