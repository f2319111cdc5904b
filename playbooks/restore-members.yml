# kup-play: restore-members.yml
# Restores an etcd snapshot on one or more members. restore-etcd.yml and rollback.yml ask for
# confirmation first. Every member gets the same snapshot, and no apiserver runs until all members
# agree.
- name: Copy the snapshot to every control plane
  hosts: kube_control_plane
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars:
    # Relative to the current directory, not to this playbook. An encrypted backup was decrypted in another one.
    snapshot_file: >-
      {{ (opened_backup.path ~ '/' ~ restore_snapshot | basename if (opened_backup | default({})).path is defined
          else restore_snapshot) | realpath }}
  tasks:
    - name: Read the etcd members
      restore_plan:
      register: restore_plan

    - name: Compute the snapshot's checksum
      stat:
        path: "{{ snapshot_file }}"
        checksum_algorithm: sha256
      delegate_to: localhost
      become: false
      run_once: true
      register: restore_file

    - name: Check the snapshot against its recorded checksum
      assert:
        that:
          - restore_file.stat.exists
          - noted_sum == '' or noted_sum.split()[0] == restore_file.stat.checksum
        fail_msg: "{{ snapshot_file }} does not exist, or does not match the checksum in {{ snapshot_file }}.sha256"
        quiet: true
      vars:
        noted_sum: "{{ lookup('file', snapshot_file ~ '.sha256', errors='ignore') or '' }}"
      run_once: true

    - name: Look for the directory for the snapshot
      stat:
        path: "{{ restore_folder }}"
      register: restore_folder_before

    # A directory with other files keeps its mode.
    - name: Create the directory for the snapshot
      file:
        path: "{{ restore_folder }}"
        state: directory
        mode: "{{ omit if restore_folder_before.stat.exists else '0700' }}"

    - name: Copy the snapshot
      copy:
        src: "{{ snapshot_file }}"
        dest: "{{ restore_folder }}/restore.db"
        mode: "0600"

    - name: Verify the copied snapshot
      etcd_snapshot:
        state: checked
        path: "{{ restore_folder }}/restore.db"
        image_tag: "{{ restore_etcd_tag | default('') }}"
        sha256: "{{ restore_file.stat.checksum }}"
      register: restore_checked
      when: not ansible_check_mode

    - name: Check that API watchers will notice the restore
      restore_check:
        snapshots: "{{ dict(ansible_play_hosts | zip(ansible_play_hosts | map('extract', hostvars, 'restore_checked'))) }}"
        revision: "{{ restore_plan.revision }}"
        far: "{{ restore_far }}"
      when: not ansible_check_mode

- name: Stop the control plane
  hosts: kube_control_plane
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Stop the apiservers and controllers
      static_pods:
        names: [kube-apiserver, kube-controller-manager, kube-scheduler]
        state: stopped

    - name: Stop etcd
      static_pods:
        names: [etcd]
        state: stopped
      when: inventory_hostname not in restore_plan.services

    - name: Stop the service of etcd
      systemd:
        name: "{{ restore_plan.services[inventory_hostname] }}"
        state: stopped
      when: inventory_hostname in restore_plan.services

- name: Restore the members
  hosts: kube_control_plane
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    # For rollback.yml only. Manifests of stopped pods are restored to where the stopped ones are.
    - name: Restore the saved configuration
      host_state:
        state: restored
        path: "{{ restore_state }}"
        parts: [pki, config, kubelet, manifests]
        keep: "{{ restore_keep }}"
      when: restore_state | default('') | length > 0

    - name: Restore the snapshot
      etcd_snapshot:
        state: restored
        path: "{{ restore_folder }}/restore.db"
        sha256: "{{ restore_file.stat.checksum }}"
        initial_cluster: "{{ restore_plan.peers }}"
        initial_cluster_token: "{{ restore_plan.token }}"
      register: restored
      when: not ansible_check_mode

    - name: Start etcd
      static_pods:
        names: [etcd]
        state: started
      when: inventory_hostname not in restore_plan.services

    # It is ready when it has reached the other members, which start at the same time.
    - name: Start the service of etcd
      systemd:
        name: "{{ restore_plan.services[inventory_hostname] }}"
        state: started
      when: inventory_hostname in restore_plan.services

    - name: Wait until all members are healthy at the same revision
      etcd_status:
      register: etcd_after
      until:
        - etcd_after is succeeded
        - members | length == groups['kube_control_plane'] | length
        - members | selectattr('healthy') | list | length == members | length
        - members | map(attribute='revision') | unique | list | length == 1
      vars:
        members: "{{ (etcd_after.etcd | default({}, true)).members | default([]) }}"
      retries: "{{ (ready_timeout | int / 2) | int }}"
      delay: 2
      when: not ansible_check_mode

    # Otherwise clients that watch the API would wait for revisions that no longer exist.
    - name: Raise the revision above the previous one
      etcd_snapshot:
        state: advanced
        revision: "{{ ansible_play_hosts | map('extract', hostvars, ['restored', 'revision_before']) | map('int') | union([restore_plan.revision]) | max }}"
      run_once: true
      when: not ansible_check_mode and not restored.bumped

- name: Start the control plane
  hosts: kube_control_plane
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Start the apiservers
      static_pods:
        names: [kube-apiserver]
        state: started

    - name: Wait until the API answers
      k8s_info:
        kind: Namespace
        name: kube-system
      register: api_answers
      until: api_answers is succeeded
      retries: 10
      delay: 5
      when: not ansible_check_mode

    - name: Start the controllers
      static_pods:
        names: [kube-controller-manager, kube-scheduler]
        state: started

- name: Restart the kubelets
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    - name: Restart the kubelet
      systemd:
        name: kubelet
        state: restarted
        daemon_reload: true

    - name: Wait until the node is Ready
      node_ready: {timeout: "{{ ready_timeout }}"}

- name: Verify the restore
  hosts: kube_control_plane
  become: true
  gather_facts: false
  tasks:
    - name: Write a test object
      k8s:
        definition:
          apiVersion: v1
          kind: ConfigMap
          metadata: {name: kup-play-restored, namespace: kube-system}
          data: {token: "{{ restore_plan.token }}"}
      changed_when: false
      run_once: true

    - name: Read the test object
      k8s_info:
        kind: ConfigMap
        namespace: kube-system
        name: kup-play-restored
      register: written
      run_once: true

    - name: Check the test object
      assert:
        that: written.resources[0].data.token == restore_plan.token
        quiet: true
      run_once: true
      when: not ansible_check_mode

    - name: Delete the test object
      k8s:
        state: absent
        kind: ConfigMap
        namespace: kube-system
        name: kup-play-restored
      changed_when: false
      run_once: true

    - name: Wait until the control plane pods are Ready
      k8s_info:
        kind: Pod
        namespace: kube-system
        name: "{{ item }}-{{ inventory_hostname }}"
        wait: true
        wait_timeout: "{{ ready_timeout }}"
      loop: "{{ ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler'] | reject('equalto', 'etcd' if inventory_hostname in restore_plan.services else '') | list }}"
      when: not ansible_check_mode

    - name: Remove the copied snapshot
      file:
        path: "{{ restore_folder }}/restore.db"
        state: absent

    - name: Report what was lost
      debug:
        msg: >-
          {{ inventory_hostname }}: etcd is at the snapshot's revision {{ restored.revision }} (sha256
          {{ restored.sha256 }}), restored with {{ restored.tool }}; it was at revision {{ before }}, so
          {{ [before - restored.revision, 0] | max }} writes since the snapshot are lost. The previous data directory:
          {{ restored.kept | default('none', true) }}.
      vars:
        before: "{{ [restored.revision_before | default(0, true) | int, restore_plan.revision] | max }}"
      when: not ansible_check_mode
