# kup-play: precheck.yml
# Checks whether the cluster can be upgraded and makes the plan, before anything is changed. docs/reference/findings.md
# lists the checks and how to fix each finding.
- name: Check the hosts
  hosts: kube_control_plane:kube_node
  become: true
  gather_subset: "{{ kup.gather_subset }}"
  any_errors_fatal: true
  tasks:
    - import_tasks: tasks/version.yml
      when: kube_version | length > 0 or upgrade_step == 'finish'
      tags: always

    # A backup and a verification need no version.
    - name: List the available versions
      upgrade_path: {step: whole}
      when: kube_version | length == 0
      tags: [download, upgrade-cp, upgrade-worker]

    - import_tasks: tasks/host-work.yml

    - import_tasks: tasks/precheck.yml

    - name: Check the maintenance window
      maintenance_window:
      args: "{{ maintenance_window }}"
      when: maintenance_window | length > 0 and kup.has_work

    - name: Show the findings
      debug:
        msg: "{{ kup.findings }}"
      when: kup.findings | length > 0
      run_once: true

    - name: Check your applications
      include_tasks: tasks/app-checks.yml
      vars:
        kup_checks: "{{ app_checks }}"
      when: app_checks | length > 0
      run_once: true

    - name: Check the password for the backup
      backup_encryption: {state: checked}
      when: backup_encrypt
      tags: backup

    - name: Ask before changing anything
      include_tasks: tasks/confirm-upgrade.yml
      when: not (upgrade_confirm or 'upgrade_confirm' in kup.confirmed)
      run_once: true
