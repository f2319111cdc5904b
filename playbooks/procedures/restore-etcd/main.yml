# kup-play: procedures/restore-etcd/main.yml
# Restores an etcd snapshot on every member. Everything written to the cluster since the snapshot is
# lost; the replaced data directories stay on the hosts.
#   kup-play etcd restore FILE -i inventory.yml
# FILE is a snapshot on this machine, or the directory of its backup. See docs/guides/recover.md.
- name: Prepare the restore of etcd
  hosts: kube_control_plane
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Check that a snapshot is given
      assert:
        that: restore_snapshot | length > 0
        fail_msg: "no snapshot given: -e restore_snapshot=.../etcd-snapshot.db"
        quiet: true
      run_once: true

    - name: Lock the cluster until the end of the run
      lock_cluster:

    # restore-members.yml restores the decrypted snapshot.
    - name: Decrypt the backup until the run ends
      backup_encryption:
        state: opened
        path: "{{ restore_snapshot | realpath if restore_snapshot is directory else restore_snapshot | realpath | dirname }}"
      check_mode: false

    - name: Check that all members can be restored
      restore_plan:

    - name: Compare the cluster with that of the snapshot
      backup_cluster:
        path: "{{ kup.opened_backup }}"
        kubeconfig: group:kube_control_plane
      register: kup_saved_cluster

    - name: Check that the snapshot is of this cluster
      assert:
        that: kup_saved_cluster.is_same != false or restore_other_cluster
        fail_msg: |-
          cannot restore {{ restore_snapshot }}: it is of another cluster: {{ kup_saved_cluster.description }}
          hint: choose a backup of this cluster, or set restore_other_cluster to true
        quiet: true
      run_once: true

    - name: Check that the snapshot is of this version
      snapshot_version: {path: "{{ kup.opened_backup }}"}
      register: kup_saved_version

    - name: Show how the versions differ
      debug:
        msg: "{{ kup_saved_version.note }}"
      when: kup_saved_version.note is not none
      run_once: true

    - name: Warn about the members that are left out
      debug:
        msg: >-
          warning: the restored etcd leaves out the members at {{ kup.restore.left_out | join(', ') }}. Those hosts must not start again with
          their data, or they form a second cluster.
      when: kup.restore.left_out | length > 0
      run_once: true

    - name: Compare the Nodes with those of the snapshot
      node_membership:
        state: compared
        snapshot: "{{ kup.opened_backup }}/{{ 'etcd-snapshot.db' if restore_snapshot is directory else restore_snapshot | basename }}"
      register: kup_compared_nodes

    - name: Show the nodes that have left or joined
      debug:
        msg: "{{ kup_compared_nodes.lines }}"
      when: kup_compared_nodes.lines | length > 0
      run_once: true

    - name: Check that the control plane can start again
      next_start: {programs: [etcd, control_plane], except: [data]}

    - name: Ask before changing anything
      include_tasks: ../../tasks/confirm.yml
      vars:
        kup_confirmed: "{{ restore_confirm }}"
        kup_answer_with: restore_confirm
        kup_question: >-
          etcd on {{ ansible_play_hosts_all | join(', ') }} will be restored from {{ restore_snapshot }}
          ({{ kup_saved_cluster.description }}).
          {{ {'True': '', 'False': 'This is ANOTHER cluster.'}[kup_saved_cluster.is_same | string]
             | default('It is not known whether this is the same cluster.') }}
          Everything written to the cluster since then will be lost, and the API will be unavailable
          during the restore.

- import_playbook: ../../restore-members.yml

- name: Verify the cluster
  hosts: kube_control_plane
  become: true
  gather_facts: false
  tasks:
    - import_tasks: ../../tasks/end.yml
