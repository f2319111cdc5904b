# kup-play: precheck.yml
# Checks whether the cluster can be upgraded, before anything is changed. docs/reference/findings.md lists
# the checks and how to fix each finding.
- name: Check the hosts
  hosts: kube_control_plane:kube_node
  become: true
  any_errors_fatal: true
  tasks:
    - import_tasks: tasks/version.yml
      when: kube_version | length > 0 or upgrade_step == 'finish'
      tags: always

    # A backup and a verification need no version.
    - name: List the available versions
      upgrade_path:
        repository: "{{ kube_repository }}"
        programs: "{{ kube_programs }}"
      when: kube_version | length == 0
      tags: [download, upgrade-cp, upgrade-worker]

    - import_tasks: tasks/precheck.yml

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
      maintenance_window:
      args: "{{ maintenance_window }}"
      when: maintenance_window | length > 0

    - name: Ask before changing anything
      include_tasks: tasks/confirm-upgrade.yml
      when: not (upgrade_confirm or upgrade_confirmed | default(false))
      run_once: true

    - name: Find the nodes whose kubelet is outdated
      outdated_nodes: {version: "{{ kube_version }}", containerd_version: "{{ containerd_version }}"}
      register: outdated_at_start

    - name: Determine whether an upgrade is needed
      set_fact:
        upgrade_needed: "{{ (outdated_at_start.nodes + outdated_at_start.control_plane | default([])) | length > 0 or ends_emulation }}"
      vars:
        ends_emulation: "{{ upgrade_step == 'finish' and 'emulation-active' in precheck.findings | map(attribute='id') }}"
