# kup-play: upgrade.yml
# The whole upgrade. Each phase is a playbook and a tag, so this runs only the backup:
#   kup-play upgrade.yml -i inventory.yml --tags backup
# With rollback_automatically, the cluster is rolled back under the conditions in rollback_on, and the run fails. An
# unreachable host ends the run without a rollback.

# Nothing is written before the run holds the lock, also if another person starts at the same time.
- name: Lock the cluster
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tags: [backup, download, upgrade-cp, upgrade-worker]
  tasks:
    - name: Lock the cluster until the end of the run
      lock_cluster:

- import_playbook: precheck.yml
  tags: precheck

- name: Record the health of the cluster
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tags: always
  tasks:
    - import_tasks: tasks/baseline.yml

- import_playbook: backup.yml
  tags: backup

- import_playbook: download.yml
  vars: {is_followed_by_trial: true}
  tags: download

- import_playbook: trial.yml
  tags: [trial, upgrade-cp]

- name: Prepare the upgrade
  hosts: kube_control_plane[0]
  become: true
  gather_facts: false
  vars_files: vars/main.yml
  tags: upgrade-cp
  tasks:
    - name: Run your own tasks before the upgrade
      include_tasks: "{{ hook_file }}"
      vars: {moment: before_upgrade}
      when: upgrade_needed | default(true) and hook_file is file

- import_playbook: upgrade-cp.yml
  tags: upgrade-cp

- import_playbook: upgrade-worker.yml
  when: upgrade_step != 'soak'
  tags: upgrade-worker

- import_playbook: verify.yml
  tags: verify

- name: Judge the upgrade
  hosts: kube_control_plane[0]
  become: true
  gather_facts: false
  vars_files: vars/main.yml
  tags: always
  tasks:
    - name: Decide whether to roll back
      rollback_decision: {began: null}
      args: "{{ decision_arguments }}"

    - name: Show why the cluster is rolled back
      debug:
        msg: "{{ rollback_reasons }}"
      when: is_rolling_back

    # Hosts that failed have run it already.
    - name: Run your own tasks after the time limit
      import_tasks: tasks/optional-hook.yml
      vars: {moment: on_failure}
      when: is_rolling_back and failed_steps | length == 0

- import_playbook: rollback.yml
  when: rollback_reasons | default([]) | length > 0
  vars:
    # rollback_on confirms the rollback, but not the loss of data written since the backup.
    rollback_confirm: "{{ rollback.case != 'C' or rollback_may_restore }}"
    verify_pod: false

- name: Report the outcome
  hosts: kube_control_plane[0]
  gather_facts: false
  tasks:
    - name: Check that the upgrade was not rolled back
      fail:
        msg: "the cluster was rolled back to {{ rollback.version }}: {{ rollback_reasons | join('; ') }}"
      when: rollback_reasons | default([]) | length > 0 and rollback.version is defined
      tags: always

    - name: Check that nothing else failed
      fail:
        msg: >-
          the cluster was not rolled back, as {{ 'the tags leave that out' if rollback_reasons else 'no condition in rollback_on applies' }},
          but the upgrade is not complete: {{ (failed_steps or rollback_reasons) | join('; ') }}; run upgrade.yml to continue
      when: failed_steps | default([]) | length > 0 or rollback_reasons | default([]) | length > 0
      tags: always

    # Upgrades over several minor versions take one at a time, each with its own backup and checks. Without the
    # verification, it is unknown whether the cluster has reached the version.
    - name: Run this playbook again
      meta: repeat_playbook
      when: upgrade_path.steps | default([]) | length > 1 and not ansible_check_mode
      tags: verify
