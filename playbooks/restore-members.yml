# kup-play: restore-members.yml
# Restores an etcd snapshot on one or more members. A restore, a rollback and a recovery ask for
# confirmation first. Every member gets the same snapshot, and no apiserver runs until all members
# agree.
- name: Copy the snapshot to every control plane node
  hosts: "{{ kup.restored_hosts }}"
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - import_tasks: tasks/restore-check.yml

- name: Stop the control plane
  hosts: "{{ kup.restored_hosts }}"
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    # A recovery has stopped the control plane already.
    - name: Record which nodes the cluster has
      node_membership: {state: recorded}
      when: kup.recovery is none

    - import_tasks: tasks/stop-control-plane.yml

    - name: Stop the service of etcd
      systemd:
        name: "{{ kup.restore.services[inventory_hostname] }}"
        state: stopped
      when: inventory_hostname in kup.restore.services

- name: Restore the members
  hosts: "{{ kup.restored_hosts }}"
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    # For rollback.yml only. Manifests of stopped pods are restored to where the stopped ones are.
    - name: Restore the saved configuration
      host_state: {state: restored, parts: [pki, config, kubelet, manifests], keep: "{{ kup.node.rollback.keep }}", snapshot: true}
      args: "{{ kup.node.rollback.restore }}"
      when: kup.node.rollback.restore is not none

    - name: Restore the snapshot
      etcd_snapshot:
        state: restored
        path: "{{ restore_folder }}/restore.db"
        sha256: "{{ kup.snapshot_sha256 }}"
        initial_cluster: "{{ kup.restore.peers }}"
        initial_cluster_token: "{{ kup.restore.token }}"
        revision: "{{ kup.restore.lowest_revision }}"
      register: kup_restored
      when: not ansible_check_mode

    - name: Start etcd
      static_pods:
        names: [etcd]
        state: started
      when: inventory_hostname not in kup.restore.services

    # It is ready when it has reached the other members, which start at the same time.
    - name: Start the service of etcd
      systemd:
        name: "{{ kup.restore.services[inventory_hostname] }}"
        state: started
      when: inventory_hostname in kup.restore.services

    - name: Wait until all members are healthy at the same revision
      etcd_status:
      register: kup_etcd_after
      until:
        - kup_etcd_after is succeeded
        - kup_members | length == ansible_play_hosts_all | length
        - kup_members | selectattr('healthy') | list | length == kup_members | length
        - kup_members | map(attribute='revision') | unique | list | length == 1
      vars:
        kup_members: "{{ (kup_etcd_after.etcd | default({}, true)).members | default([]) }}"
      retries: "{{ (ready_timeout | int / 2) | int }}"
      delay: 2
      when: not ansible_check_mode

    # Otherwise clients that watch the API would wait for revisions that no longer exist.
    - name: Raise the revision above the previous one
      etcd_snapshot:
        state: advanced
        revision: "{{ ansible_play_hosts | map('extract', hostvars, ['kup_restored', 'revision_before']) | map('int') | union([kup.restore.revision]) | max }}"
      run_once: true
      when: not ansible_check_mode and not kup_restored.bumped

- name: Start the control plane
  hosts: "{{ kup.restored_hosts }}"
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Start the apiservers
      static_pods:
        names: [kube-apiserver]
        state: started

    - name: Wait until the API answers
      api_ready:

    - name: Take over the lock in the snapshot
      lock_cluster: {restored: true}

    # No controller runs yet, so the objects have the status of the snapshot.
    - name: Record what worked in the restored data
      k8s_health: {optional: true, restored: true, lost_nodes: "{{ kup.recovery.gone_nodes | default([]) }}"}
      run_once: true
      when: not ansible_check_mode

    - name: Delete the Nodes that had left, and create those that had joined
      node_membership:
        state: restored
        left: "{{ kup.rollback.left | default([]) }}"
        gone: "{{ kup.recovery.gone_nodes | default([]) }}"

    # Their holders are stopped. Until they expired, no pod would be scheduled, and Services would keep the addresses that their
    # pods had in the snapshot.
    - name: Delete the Leases of the controllers from the snapshot
      k8s: &lease {api_version: coordination.k8s.io/v1, kind: Lease, namespace: kube-system, name: "{{ item }}"}
      args: {state: absent}
      loop: [kube-controller-manager, kube-scheduler]
      register: kup_restored_leases
      run_once: true
      when: not ansible_check_mode

    - name: Start the controllers
      static_pods:
        names: [kube-controller-manager, kube-scheduler]
        state: started

    # Not an error, because leader election can have been switched off. Their pods are verified below.
    - name: Wait until the controllers lead
      k8s_info: *lease
      args: {wait: true, wait_timeout: 60}
      loop: "{{ kup_restored_leases.results | default([]) | select('changed') | map(attribute='item') | list }}"
      failed_when: false
      run_once: true

- name: Restart the kubelets
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    # A control plane node that has become unreachable ends only the plays that it is in.
    - meta: end_play
      when: not kup.is_restored

    - meta: end_host
      when: inventory_hostname in kup.former_nodes

    # A recovery has its own steps for the workers.
    - meta: end_host
      when: kup.recovery is not none and inventory_hostname not in kup.restored_hosts

    - name: Restart the kubelet
      systemd:
        name: kubelet
        state: restarted
        daemon_reload: true

    - name: Wait until the node is Ready
      node_ready:

- name: Verify the restore
  hosts: "{{ kup.restored_hosts }}"
  become: true
  gather_facts: false
  tasks:
    # The API that these tasks need is back only after a real restore.
    - meta: end_play
      when: ansible_check_mode

    - name: Check the Nodes that differ from the snapshot
      node_membership: {state: completed}
      when: kup.recovery is none

    - name: Write a test object
      k8s:
        definition:
          apiVersion: v1
          kind: ConfigMap
          metadata: {name: kup-play-restored, namespace: kube-system}
          data: {token: "{{ kup.restore.token }}"}
      changed_when: false
      run_once: true

    - name: Read the test object
      k8s_info:
        kind: ConfigMap
        namespace: kube-system
        name: kup-play-restored
      register: kup_written
      run_once: true

    - name: Check the test object
      assert:
        that: kup_written.resources[0].data.token == kup.restore.token
        quiet: true
      run_once: true

    - name: Delete the test object
      k8s:
        state: absent
        kind: ConfigMap
        namespace: kube-system
        name: kup-play-restored
      changed_when: false
      run_once: true

    - import_tasks: tasks/node-name.yml

    - name: Wait until the control plane pods are Ready
      control_plane_ready:
        node: "{{ kup.node.name }}"
        components: "{{ ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler'] if inventory_hostname in kup.restore.services else omit }}"
        timeout: "{{ ready_timeout }}"

    - import_tasks: tasks/dns.yml
      when: kup.recovery is none

    - name: Remove the copied snapshot
      file:
        path: "{{ restore_folder }}/restore.db"
        state: absent

    - name: Report what was lost
      debug:
        msg: >-
          {{ inventory_hostname }}: etcd is at the snapshot's revision {{ kup_restored.revision }} (sha256
          {{ kup_restored.sha256 }}), restored with {{ kup_restored.tool }}; {{ kup_lost if kup_is_known else 'an unknown number of' }}
          writes since the snapshot are lost. The previous data directory: {{ kup_restored.kept | default('none', true) }}.
      vars:
        kup_before: "{{ [kup_restored.revision_before | default(0, true) | int, kup.restore.revision] | max }}"
        kup_lost: "{{ kup_before - kup_restored.revision }}"
        # Without the previous data, or after another restore, the revisions tell nothing.
        kup_is_known: "{{ 0 <= kup_lost < 1000000000 }}"
      when: kup.recovery is none or kup_restored.kept
