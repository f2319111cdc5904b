# Upgrades the cluster as upgrade.yml does, and rolls it back automatically under the conditions in
# `rollback_on`: the verification failed, too many nodes failed, or the time
# limit has passed. A run that rolled back ends as failed. An unreachable host ends the run without a
# rollback.

# Nothing is written before the run holds the lock, also if another person starts at the same time.
- name: Lock the cluster
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tags: [backup, download]
  tasks:
    - name: Lock the cluster until the end of the run
      lock_cluster:

# A rollback restores one version, so each of them has its kubelets.
- import_playbook: precheck.yml
  tags: precheck
  vars:
    kubelets: every

- import_playbook: backup.yml
  tags: backup

- import_playbook: download.yml
  tags: download

- name: Prepare the upgrade
  hosts: kube_control_plane[0]
  become: true
  gather_facts: false
  tasks:
    - name: Run your own tasks before the upgrade
      import_tasks: tasks/hook.yml
      vars:
        moment: before_upgrade
      when: upgrade_needed | default(true)

- import_playbook: edits.yml

- name: Upgrade the control planes unless one fails
  hosts: kube_control_plane
  serial: 1
  become: true
  tasks:
    - name: Record that the time limit has passed
      set_fact:
        time_over: "{{ rollback_on.minutes }} minutes have passed"
      when: rollback_why | length == 0 and time_is_over | bool

    - name: Upgrade the control plane
      when: rollback_why | length == 0
      block:
        - name: Run the upgrade
          include_tasks: tasks/upgrade-control-plane.yml
      rescue:
        - name: Record the failure
          set_fact:
            upgrade_failed: "{{ ansible_failed_task.name }}: {{ ansible_failed_result.msg | default('failed') }}"

        - name: Run your own tasks after a failure
          import_tasks: tasks/failure-hook.yml

- name: Upgrade the control planes' kubelets unless one fails
  hosts: kube_control_plane
  serial: 1
  become: true
  tasks:
    - name: Record that the time limit has passed
      set_fact:
        time_over: "{{ rollback_on.minutes }} minutes have passed"
      when: rollback_why | length == 0 and time_is_over | bool

    - name: Upgrade the control plane's kubelet
      when: rollback_why | length == 0
      block:
        - name: Run the upgrade
          include_tasks: tasks/upgrade-control-plane-kubelet.yml
      rescue:
        - name: Record the failure
          set_fact:
            upgrade_failed: "{{ ansible_failed_task.name }}: {{ ansible_failed_result.msg | default('failed') }}"

        - name: Run your own tasks after a failure
          import_tasks: tasks/failure-hook.yml

- name: Upgrade the workers and record failures
  hosts: >-
    {{ hostvars[groups['kube_control_plane'] | default([]) | first | default('')].precheck.workers
       | default('kube_node:!kube_control_plane', true) }}
  serial: "{{ worker_serial | default([1, '25%']) }}"
  become: true
  tasks:
    - name: Record that the time limit has passed
      set_fact:
        time_over: "{{ rollback_on.minutes }} minutes have passed"
      when: rollback_why | length == 0 and time_is_over | bool

    - name: Upgrade the worker
      when: rollback_why | length == 0
      block:
        - name: Run the upgrade
          include_tasks: tasks/upgrade-worker.yml
      rescue:
        - name: Record the failure
          set_fact:
            upgrade_failed: "{{ ansible_failed_task.name }}: {{ ansible_failed_result.msg | default('failed') }}"

        - name: Run your own tasks after a failure
          import_tasks: tasks/failure-hook.yml

- name: Verify the cluster and record failures
  hosts: kube_control_plane[0]
  become: true
  gather_facts: false
  tasks:
    - name: Verify the cluster
      tags: verify
      when: rollback_why | length == 0
      block:
        - name: Verify
          include_tasks: tasks/verify.yml
      rescue:
        - name: Record the failed check
          set_fact:
            verify_failed: "{{ ansible_failed_task.name }}: {{ ansible_failed_result.msg | default('failed') }}"

        - name: Run your own tasks after a failure
          import_tasks: tasks/failure-hook.yml

    - name: Show why the cluster is rolled back
      debug:
        msg: "{{ rollback_why }}"
      when: rollback_why | length > 0

- import_playbook: rollback.yml
  when: rollback_why | length > 0
  vars:
    # rollback_on confirms the rollback, but not the loss of data written since the backup.
    rollback_confirm: "{{ rollback.case != 'C' or rollback_may_restore }}"
    verify_pod: false

- name: Report the outcome
  hosts: kube_control_plane[0]
  gather_facts: false
  tasks:
    - name: Check that the upgrade was not rolled back
      assert:
        that: rollback_why | length == 0
        fail_msg: "the cluster was rolled back to {{ (rollback | default({})).version | default('its previous state') }}: {{ rollback_why | join('; ') }}"
        quiet: true

    - name: Check that nothing else failed
      assert:
        that: upgrade_failures | length == 0
        fail_msg: >-
          the cluster was not rolled back, as no condition in rollback_on applies, but some hosts failed:
          {{ upgrade_failures | join('; ') }}; run upgrade.yml to continue
        quiet: true

# Upgrades over several minor versions take one at a time, each with its own backup and checks. Without the
# verification, it is unknown whether the cluster has reached the version.
- name: Continue with the next version
  hosts: kube_control_plane[0]
  gather_facts: false
  tags: verify
  tasks:
    - name: Run this playbook again
      meta: repeat_playbook
      when: upgrade_path.steps | length > 1 and not ansible_check_mode
