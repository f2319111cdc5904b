# Checks whether the cluster can be upgraded, before anything is changed. docs/reference/precheck.md lists
# the checks and how to fix each finding.
- name: Check the hosts
  hosts: kube_control_plane:kube_node
  become: true
  any_errors_fatal: true
  tasks:
    # From here on, kube_version is the next version on the way to the one that was given.
    - name: Choose the version
      upgrade_path:
        version: "{{ kube_version }}"
        repository: "{{ kube_repository }}"
        programs: "{{ kube_programs }}"
        kubelets: "{{ kubelets }}"
      register: upgrade_path
      when: kube_version | length > 0
      tags: always

    # A backup and a verification need no version.
    - name: List the available versions
      upgrade_path:
        repository: "{{ kube_repository }}"
        programs: "{{ kube_programs }}"
      when: kube_version | length == 0
      tags: [download, upgrade-cp, upgrade-worker]

    - name: Check that the cluster can be upgraded
      precheck:
        version: "{{ kube_version }}"
        package_version: "{{ kube_package_version }}"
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
        backup_dir: "{{ backup_root }}"
        certificate_days: "{{ precheck_certificate_days }}"
        require_images: "{{ precheck_require_images }}"
        pull_images: "{{ precheck_pull_images }}"
        containerd_version: "{{ containerd_version | default(omit, true) }}"
        kubelets: "{{ upgrades_kubelets }}"
        settle: "{{ precheck_settle }}"
        addons: "{{ precheck_addons }}"
        renew_repository_key: "{{ renew_repository_key }}"
        keep_edits: "{{ keep_edits }}"
        drop_edits: "{{ drop_edits }}"
        patches: "{{ kubeadm_patches }}"
        ignore: "{{ precheck_ignore }}"
      register: precheck

    - name: Show the findings
      debug:
        msg: "{{ precheck.lines }}"
      when: precheck.lines | length > 0
      run_once: true

    - name: Check your applications
      include_tasks: tasks/app-checks.yml
      vars:
        checks: "{{ app_checks }}"
      when: app_checks | length > 0
      run_once: true

    - name: Check the maintenance window
      import_tasks: tasks/maintenance-window.yml
      vars:
        wait_for_window: false

    - name: Ask before changing anything
      include_tasks: tasks/confirm-upgrade.yml
      when: not (upgrade_confirm | bool or upgrade_confirmed | default(false))
      run_once: true

    - name: Read the nodes
      k8s_info:
        api_version: v1
        kind: Node
      register: nodes
      run_once: true

    - name: Determine whether an upgrade is needed
      set_fact:
        upgrade_needed: >-
          {{ nodes.resources | map(attribute='status.nodeInfo.kubeletVersion')
             | reject('equalto', 'v' ~ kube_version) | list | length > 0
             or containerd_version | length > 0
             and nodes.resources | map(attribute='status.nodeInfo.containerRuntimeVersion')
             | select('match', 'containerd://')
             | reject('match', 'containerd://v?' ~ containerd_version | regex_escape ~ '([^0-9]|$)')
             | list | length > 0 }}
