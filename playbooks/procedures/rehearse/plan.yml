# kup-play: procedures/rehearse/plan.yml
# Reads the backup, finds the cluster that the rehearsal would delete, and asks. Changes nothing.
- name: Plan the rehearsal
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Check that a backup is given
      assert:
        that: rehearse_backup | length > 0
        fail_msg: |-
          cannot rehearse: no backup is given
          hint: run kup-play backup for the original cluster, and add -e rehearse_backup=DIRECTORY
        quiet: true
      run_once: true

    - name: Decrypt the backup until the run ends
      backup_encryption: {state: opened, path: "{{ rehearse_backup | expanduser | realpath }}"}
      check_mode: false

    - name: Check that the original cluster is not deleted
      rehearsal_plan:
        path: "{{ kup.opened_backup }}"
        version: "{{ kube_version }}"

    - name: Show the plan
      debug:
        msg: "{{ kup.rehearsal.lines }}"
      run_once: true

    - name: Ask before changing anything
      include_tasks: ../../tasks/confirm.yml
      vars:
        kup_confirmed: "{{ rehearse_confirm }}"
        kup_answer_with: rehearse_confirm
        kup_question: "{{ kup.rehearsal.question }}"
      run_once: true
