# kup-play: verify.yml
# Checks the cluster: after an upgrade, after a rollback, or on its own.
- name: Verify the cluster
  hosts: kube_control_plane[0]
  # An upgrade that has lost its hosts before its plan has nothing to verify.
  stand_ins: "{{ kup.stand_ins if kup_follows_plan | default(false) else 'kube_control_plane' }}"
  become: true
  gather_facts: false
  tasks:
    # The API shows a lost host only later, and a second cluster of etcd not at all. Other runs have their gates.
    - name: Check the members of etcd
      etcd_cluster: {purpose: verify}
      when: kup.plan is none and kup.rollback is none

    - import_tasks: tasks/checkpoint.yml
      vars: {kup_has_time_limit: false}
      when: kup.is_upgrading

    - when: not kup.awaits_rollback
      block:
        - name: Check that nodes and control plane components are Ready with the expected version
          verify_versions:
            version: "{{ kup.rollback.version | default(verify_version) }}"
            kubelet_version: "{{ kup.rollback.kubelet_version | default(omit) }}"
            any_kubelet: "{{ kup.rollback.unchanged | default([]) }}"
            kubelets: "{{ kup.upgrades_kubelets }}"
            configuration: "{{ kup.is_upgrading and kup.rollback is none }}"

        - import_tasks: tasks/data.yml
          when: kup.is_upgrading

        - name: Check that a pod can start
          include_tasks: tasks/test-pod.yml
          when: verify_image | length > 0 and verify_pod and not ansible_check_mode

        # The baseline is the start of this run, and what worked before an upgrade that is still open. The next version replaces
        # kube-proxy again.
        - name: Check that everything works that worked before
          k8s_health:
            before: baseline
            timeout: "{{ 0 if ansible_check_mode else ready_timeout }}"
            accept_rollouts: "{{ not kup.upgrades_kubelets }}"
            # Every run ends with the whole verification, but too late for an automatic rollback.
            settle: "{{ verify_settle if rollback_automatically and kup.is_upgrading and kup.rollback is none else omit }}"
            report: true
          register: kup_health_after
          # A rollback over several versions does not stop halfway for health.
          when: not kup.rolls_back_further

        - name: Show what does not work
          debug:
            msg: "{{ kup_health_after.lines }}"
          when: kup_health_after.unhealthy | default([]) | length > 0

        - name: Check your applications
          import_tasks: tasks/app-checks.yml
          vars: {kup_checks: "{{ app_checks }}"}
          when: not kup.rolls_back_further
      rescue:
        - import_tasks: tasks/failure.yml
          vars: {kup_is_verification: true}
          when: kup.is_upgrading
      rescued_when: rollback_automatically and kup.is_upgrading

    - name: Run your own tasks after the upgrade
      include_tasks: "{{ kup.hook }}"
      vars: {moment: after_upgrade}
      when: kup.is_upgrading and not kup.has_failures and kup.hook is not none

# Only in a verification on its own: other runs test the nodes that they change, against a measurement.
- name: Test the nodes
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    - when: kup.plan is none and kup.rollback is none
      block:
        - name: Test each node
          cluster_test: {state: reported}
          register: kup_tested

        - name: Show the results of the nodes
          debug:
            msg: "{{ kup_tested.lines }}"
          run_once: true
          when: kup_tested.lines | length > 0
