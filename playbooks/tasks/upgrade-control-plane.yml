# Upgrades the components of one control plane: the first with `kubeadm upgrade apply`, the others
# with `kubeadm upgrade node`.
- name: Wait for the maintenance window
  import_tasks: maintenance-window.yml
  vars:
    wait_for_window: true

- name: Wait until this control plane can be taken down
  upgrade_guard:
    timeout: "{{ guard_timeout }}"
    prometheus_url: "{{ prometheus_url | default('') }}"
    prometheus_query: "{{ prometheus_query | default(omit) }}"

- name: Switch the package repository to this minor version
  kube_repository:
    version: "{{ kube_version }}"
    address: "{{ kube_repository | default('switch') }}"
  register: switched_repository
  when: kube_repository | default('switch') != 'keep'

# kubectl must not be older than the API server by more than one minor version.
- name: Install kubeadm
  kube_packages:
    packages: [kubeadm, kubectl]
    version: "{{ kube_package_version }}"
    programs: "{{ kube_programs }}"
    folder: "{{ host_backup_dir }}"
  # With --check, the repository is not switched, so that it does not have the version.
  when: not (ansible_check_mode and switched_repository | default({}) is changed)

# After an interrupted upgrade, a kubelet that has just restarted may not be Ready yet.
- name: Plan the upgrade
  kubeadm:
    command: plan
    version: "{{ kube_version }}"
    ignore_preflight_errors: "{{ kubeadm_ignore_preflight_errors }}"
  register: planned
  until: planned is succeeded or planned_errors != ['ControlPlaneNodesReady']
  retries: "{{ (ready_timeout | int / 10) | int }}"
  delay: 10
  vars:
    planned_errors: "{{ planned.preflight | default([]) | selectattr('severity', 'equalto', 'error') | map(attribute='id') | list }}"
  when: inventory_hostname == groups['kube_control_plane'][0] and not ansible_check_mode
  changed_when: false

# A resumed run begins here, while the kubelet may still wait for the API server that kubeadm has replaced.
- name: Upgrade the control plane components
  kubeadm:
    command: "{{ 'apply' if inventory_hostname == groups['kube_control_plane'][0] else 'node' }}"
    version: "{{ kube_version }}"
    ignore_preflight_errors: "{{ kubeadm_ignore_preflight_errors }}"
  register: applied
  until: applied is succeeded or applied_errors != ['ControlPlaneNodesReady']
  retries: "{{ (ready_timeout | int / 10) | int }}"
  delay: 10
  vars:
    applied_errors: "{{ applied.preflight | default([]) | selectattr('severity', 'equalto', 'error') | map(attribute='id') | list }}"

# kubeadm copies the database of etcd at each upgrade, and never deletes the copies.
- name: Delete kubeadm's old backups
  stored_files:
    state: absent
    kubeadm_backups: "{{ kubeadm_backups_keep | default(3) | int }}"
  when: kubeadm_backups_keep | default(3) | int > 0
