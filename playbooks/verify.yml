# kup-play: verify.yml
# Checks the cluster: after an upgrade, after a rollback, or on its own.
- name: Verify the cluster
  hosts: kube_control_plane[0]
  become: true
  gather_facts: false
  vars_files: vars/main.yml
  vars:
    is_upgrade: "{{ upgrade_needed | default(false) and rollback is not defined }}"
  tasks:
    # An upgrade that has reached every node is not rolled back for its duration.
    - name: Decide whether to roll back
      rollback_decision: {began: null}
      args: "{{ decision_arguments }}"
      when: is_upgrade

    - when: not (is_upgrade and is_rolling_back)
      block:
        - name: Check that nodes and control plane components are Ready with the expected version
          verify_versions:
            version: "{{ verify_version }}"
            kubelet_version: "{{ verify_kubelet_version | default(omit) }}"
            kubelets: "{{ upgrades_kubelets }}"
            timeout: "{{ ready_timeout }}"
          register: verified

        # Between two steps, the cluster has to be as healthy as before the first.
        - name: Read what worked before the upgrade
          cluster_changes: {state: listed, version: "{{ verified.emulates }}"}
          register: before_soak
          when: verified.emulates | default(none) is string and health_before is not defined

        - import_tasks: tasks/data.yml
          when: is_upgrade

        - name: Check that a pod can start
          include_tasks: tasks/test-pod.yml
          when: verify_image | length > 0 and verify_pod and not ansible_check_mode

        # The next version replaces kube-proxy again.
        - name: Check that everything works that worked before
          k8s_health: {accept_rollouts: "{{ not upgrades_kubelets }}", report: true}
          args: "{{ health_arguments }}"
          register: health_after

        - name: Show what does not work
          debug:
            msg: "{{ health_after.lines }}"
          when: health_after.unhealthy | length > 0

        - name: Check your applications
          import_tasks: tasks/app-checks.yml
          vars: {checks: "{{ app_checks }}"}
      rescue:
        - import_tasks: tasks/failure.yml
          vars: {failure_variable: verify_failed}
          when: is_upgrade
      rescued_when: rollback_automatically and is_upgrade

    - name: Run your own tasks after the upgrade
      include_tasks: "{{ hook_file }}"
      vars: {moment: after_upgrade}
      when: is_upgrade and not (is_rolling_back or failed_steps | default([]) or verify_failed is defined) and hook_file is file
