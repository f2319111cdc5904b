# kup-play: rollback/plan.yml
- name: Plan the rollback
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars:
    # Only this setting or the prompt accepts the loss of the writes since the snapshot.
    kup_lacks_consent: "{{ kup.rollback.phases.etcd and not (rollback_may_restore or kup.rollback.completes_restore) }}"
    # The answer for the first of several versions also counts for the others, unless data are lost.
    kup_was_answered: "{{ kup.confirmed | intersect(['rollback_confirm', 'rollback_may_restore']) | length > 0 }}"
    kup_is_confirmed: "{{ not kup_lacks_consent and (rollback_confirm | bool or kup_was_answered and not kup.rollback.phases.etcd) }}"
  tasks:
    - name: Lock the cluster until the end of the run
      lock_cluster:

    - import_tasks: ../tasks/rollback-plan.yml

    - name: Gather facts about the hosts that are still nodes
      setup: {gather_subset: "{{ kup.gather_subset }}"}
      when: inventory_hostname not in kup.rollback.left

    - name: Check that the cluster can be rolled back
      fail:
        msg: "{{ kup.rollback.msg }}"
      when: kup.rollback.problems is defined
      run_once: true

    - name: Plan the drains
      drain_plan:
        nodes: "{{ kup.rollback.hosts | dict2items | selectattr('value.kubelet') | map(attribute='key') | list }}"
        serial: "{{ worker_serial }}"
        pools: "{{ worker_pools }}"
        repair: true
        settle: "{{ precheck_settle if kup_is_confirmed else 0 }}"
      register: drains
      # The rollback works without it.
      failed_when: false
      when: kup.rollback.phases.packages and kup.has_api

    - name: Show the plan
      debug:
        msg: "{{ kup.rollback.table + kup.rollback.lines + kup.drains.lines }}"
      run_once: true

    # An upgrade that rolls back by itself has nobody to ask.
    - name: Check that no conflict is decided unseen
      fail:
        msg: |-
          cannot roll back: the upgrade and somebody else have changed {{ kup.rollback.conflicts | join('; ') }}
          hint: add --prefer previous or --prefer current
      when: kup.rollback.conflicts | length > 0 and kup_is_confirmed and not (rollback_prefer or kup.is_rolling_back)
      run_once: true

    # The drains of a rollback do not stop for a loss, so only the prompt or an option accepts one.
    - name: Check that the drains lose nothing unseen
      fail:
        msg: |-
          cannot roll back without a loss: {{ kup.drains.losses | join('; ') }}
          hint: to accept that, add {{ kup.drains.consent }}
      when: kup.drains.losses | length > 0 and kup_is_confirmed
      run_once: true

    # The rollback restores the kubelet's settings, and with them the policies of its state files.
    - name: Check that the programs can start again
      next_start:
        programs: [kubelet, etcd, control_plane]
        except: "{{ ['checkpoint'] + (['data'] if kup.rollback.phases.etcd else []) }}"
      when: inventory_hostname in kup.rollback.hosts and kup.node.rollback.restores

    # restore-members.yml restores the decrypted snapshot.
    - name: Decrypt the backup until the run ends
      backup_encryption:
        state: opened
        path: "{{ kup.rollback.backup }}"
      check_mode: false
      when: kup.rollback.backup is not none and (kup.rollback.phases.etcd or kup_needs_exported_objects)
      vars:
        kup_needs_exported_objects: "{{ kup.rollback.phases.objects and not kup.rollback.recorded }}"

    - import_tasks: ../tasks/begin.yml
      vars:
        kup_takes_snapshot: "{{ kup.rollback.phases.static_pods }}"
        kup_confirmed: "{{ kup_is_confirmed }}"
        kup_answer_with: "{{ 'rollback_may_restore' if kup_lacks_consent else 'rollback_confirm' }}"
        kup_question: >-
          Case {{ kup.rollback.case }} ({{ {'A': 'packages', 'B': 'components', 'C': 'snapshot'}[kup.rollback.case] }}):
          {{ 'the cluster' if kup.rollback.control_planes else 'the selected workers' }} will be rolled back to
          {{ kup.rollback.version if kup.rollback.control_planes else kup.rollback.kubelet_version }}
          {{ ('and then to ' ~ kup.rollback.then | join(', ') ~ ' ') if kup.rollback.then else '' }}
          {{- 'and lose everything written since the snapshot ' if kup.rollback.phases.etcd else '' }}as shown above.
          {{- ' The drains cause these losses: ' ~ kup.drains.losses | join('; ') ~ '.' if kup.drains.losses else '' }}
      when: kup.rollback.phases.packages

    - import_tasks: ../tasks/rollback-trial.yml
      when: trial and kup.rollback.phases.packages
