# kup-play: procedures/recover/main.yml
# Brings a cluster back from a backup, on hosts that were installed anew or have survived. See docs/guides/recover.md.
#   kup-play recover DIR -i inventory.yml
- name: Plan the recovery
  hosts: kube_control_plane
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - import_tasks: open.yml

    # Before the lock, which would be that of another cluster if the inventory is the wrong one.
    - name: Examine the backup and the hosts
      recovery_plan: {path: "{{ kup.opened_backup }}"}

    - name: Lock the cluster until the end of the run
      lock_cluster:

    - name: Show the plan
      debug:
        msg: "{{ kup.recovery.lines }}"
      run_once: true

    - name: Ask before changing anything
      include_tasks: ../../tasks/confirm.yml
      vars:
        kup_confirmed: "{{ recover_confirm }}"
        kup_answer_with: recover_confirm
        kup_question: The cluster will be recovered as shown above.

- import_playbook: steps.yml
  when: not ansible_check_mode
