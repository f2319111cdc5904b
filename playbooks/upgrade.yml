# kup-play: upgrade.yml
# The whole upgrade. Each phase is a playbook and a tag, so this runs only the backup:
#   kup-play upgrade.yml -i inventory.yml --tags backup
# With rollback_automatically, the cluster is rolled back under the conditions in rollback_on, and the run fails. An
# unreachable host ends the run without a rollback. With --limit, the run is a part of the upgrade, and the plays for the whole
# cluster run on one of their `stand_ins`.

# Nothing is written before the run holds the lock, also if another person starts at the same time.
- name: Lock the cluster
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tags: [backup, download, upgrade-cp, upgrade-worker]
  tasks:
    - name: Lock the cluster until the end of the run
      lock_cluster:

    # The precheck would find no room for the pods of other nodes.
    - import_tasks: tasks/untested-nodes.yml
      vars: {node_procedure: upgrade, kup_may_fail: false}
      when: ansible_run_tags | intersect(['all', 'upgrade-cp', 'upgrade-worker']) | length > 0

- import_playbook: precheck.yml
  tags: precheck

- name: Record the health of the cluster
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tags: always
  vars: &phases
    kup_phases: "{{ (['upgrade-cp', 'upgrade-worker', 'verify'] if 'all' in ansible_run_tags else ansible_run_tags) | difference(ansible_skip_tags) }}"
  tasks:
    # The tags have left out the precheck, which asks otherwise.
    - name: Ask before an upgrade without the precheck
      confirm:
        question: "The cluster{{ ' ' ~ kup_play_cluster if kup_play_cluster else '' }} will be upgraded to {{ kube_version }} without the precheck."
        variable: upgrade_confirm
        optional: true
      when:
        - kup.plan is none and not (upgrade_confirm or 'upgrade_confirm' in kup.confirmed)
        - "'upgrade-cp' in kup_phases or 'upgrade-worker' in kup_phases"

    # Before the baseline and the backup, so that both have the new plugin. A hook gets its chance first.
    - import_tasks: tasks/network-plugin.yml
      vars: {moment: before_upgrade}
      when: kup.hook is none

    - import_tasks: tasks/baseline.yml

- import_playbook: backup.yml
  tags: backup

- import_playbook: download.yml
  vars: {kup_is_followed_by_trial: true}
  tags: download

- import_playbook: trial.yml
  tags: [trial, upgrade-cp]

- name: Prepare the upgrade
  hosts: kube_control_plane[0]
  stand_ins: "{{ kup.stand_ins }}"
  become: true
  gather_facts: false
  tags: upgrade-cp
  tasks:
    - name: Run your own tasks before the upgrade
      include_tasks: "{{ kup.hook }}"
      vars: {moment: before_upgrade}
      when: kup.has_work and kup.hook is not none

    - import_tasks: tasks/network-plugin.yml
      vars: {moment: before_upgrade}
      when: kup.hook is not none

- import_playbook: upgrade-cp.yml
  tags: upgrade-cp

- import_playbook: upgrade-worker.yml
  when: upgrade_step != 'soak'
  tags: upgrade-worker

- import_playbook: verify.yml
  tags: verify

- name: Judge the upgrade
  hosts: kube_control_plane[0]
  stand_ins: "{{ kup.stand_ins }}"
  become: true
  gather_facts: false
  tags: always
  tasks:
    - name: Decide whether to roll back
      rollback_decision: {began: null}
      when: rollback_automatically

    - name: Show why the cluster is rolled back
      debug:
        msg: "{{ kup.decision.reasons }}"
      when: kup.is_rolling_back

    # Hosts that failed have run it already.
    - name: Run your own tasks after the time limit
      import_tasks: tasks/optional-hook.yml
      vars: {moment: on_failure}
      when: kup.is_rolling_back and kup.decision.failures | length == 0

- import_playbook: rollback.yml
  when: kup.is_rolling_back
  vars:
    # rollback_on confirms the rollback, but not the loss of data written since the backup.
    rollback_confirm: "{{ not kup.rollback.phases.etcd or rollback_may_restore }}"
    verify_pod: false

- name: Clean up
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tags: verify
  tasks:
    - import_tasks: tasks/delete-downloads.yml
      when: kup.is_upgrading and not (kup.is_rolling_back or kup.decision.failures)

- name: Report the outcome
  hosts: kube_control_plane[0]
  stand_ins: "{{ kup.stand_ins }}"
  gather_facts: false
  tasks:
    - name: Check that the upgrade was not rolled back
      fail:
        msg: "the cluster was rolled back to {{ kup.rollback.version }}: {{ kup.decision.reasons | join('; ') }}"
      when: kup.is_rolling_back and kup.rollback is not none
      tags: always

    - name: Check that nothing else failed
      fail:
        msg: >-
          the cluster was not rolled back, as {{ 'the tags leave that out' if kup.is_rolling_back else 'no condition in rollback_on applies' }},
          but the upgrade is not complete: {{ (kup.decision.failures | map(attribute='message') | list or kup.decision.reasons) | join('; ') }};
          run upgrade.yml to continue
      when: kup.decision.failures | length > 0 or kup.is_rolling_back
      tags: always

    - name: Record the nodes that are left for a later part
      upgrade_part:
        version: "{{ kup.plan.version }}"
        left: "{{ kup.plan.left }}"
        absent: "{{ kup.drains.absent }}"
        upgraded: "{{ kup.has_work }}"
      become: true
      when: kup.plan is not none and kup.path.steps | default([]) | length < 2
      tags: verify

    # The pods have moved since the first backup, so a recovery from that one would restart them all.
    - name: Back up the upgraded cluster
      final_backup:
        path: "{{ backup_dir }}"
        paths: ["{{ host_backup_dir }}", "{{ kubeadm_patches }}"]
        encrypt: "{{ backup_encrypt }}"
      become: true
      when: kup.is_upgrading and kup.backup_began is not none and kup.path.steps | default([]) | length < 2
      tags: verify

    # Upgrades over several minor versions take one at a time, each with its own backup and checks. The cluster has reached
    # this one if it is verified, or if the tags have left no node out.
    - name: Run this playbook again
      meta: repeat_playbook
      vars: *phases
      when:
        - kup.path.steps | default([]) | length > 1 and not ansible_check_mode
        - "'verify' in kup_phases or 'upgrade-cp' in kup_phases and 'upgrade-worker' in kup_phases"
      tags: always

- name: Check the host on which kup-play runs
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tags: verify
  tasks:
    - import_tasks: tasks/own-host.yml
