# kup-play: rollback.yml
# Rolls back a complete or interrupted upgrade to the state that backup.yml saved, and keeps what was changed since. There
# are three cases:
#   A  no control plane is upgraded yet: restores packages
#   B  control plane nodes are upgraded, and the previous version can read the stored data: restores
#      packages, static pods, certificates, and the configuration of kubelets and cluster
#   C  etcd has to be restored too: restores the snapshot on every member
# The case is determined automatically; --check prints the steps. See docs/guides/rollback.md.
# If an upgrade over several minor versions has upgraded the kubelets once, they are rolled back first, and the playbook
# then repeats for each version of the control plane nodes.
- name: Plan the rollback
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars:
    # The answer for the first of several versions also counts for the others, unless data are lost.
    kup_is_confirmed: "{{ rollback_confirm | bool or 'rollback_confirm' in kup.confirmed and kup.rollback.case != 'C' }}"
  tasks:
    - name: Lock the cluster until the end of the run
      lock_cluster:

    - name: Watch the Services until the end of the run
      watch_services:

    - import_tasks: tasks/rollback-plan.yml

    - name: Gather facts about the hosts that are still nodes
      setup:
      when: inventory_hostname not in kup.rollback.left

    - name: Check that the cluster can be rolled back
      fail:
        msg: "{{ kup.rollback.msg }}"
      when: kup.rollback.problems is defined
      run_once: true

    - name: Plan the drains
      drain_plan:
        nodes: "{{ kup.rollback.hosts | dict2items | selectattr('value.kubelet') | map(attribute='key') | list }}"
        repair: true
      register: drains
      # The rollback works without it.
      failed_when: false
      when: kup.rollback.case != 'nothing' and kup.rollback.api

    - name: Show the plan
      debug:
        msg: "{{ [kup.rollback.msg] + kup.rollback.steps + kup.rollback.lines + kup.drains.lines }}"
      run_once: true

    # An upgrade that rolls back by itself has nobody to ask.
    - name: Check that no conflict is decided unseen
      fail:
        msg: |-
          cannot roll back: the upgrade and somebody else have changed {{ kup.rollback.conflicts | join('; ') }}
          hint: add --prefer previous or --prefer current
      when: kup.rollback.conflicts | length > 0 and kup_is_confirmed and not (rollback_prefer or kup.is_rolling_back)
      run_once: true

    # restore-members.yml restores the decrypted snapshot.
    - name: Decrypt the backup until the run ends
      backup_encryption:
        state: opened
        path: "{{ kup.rollback.backup }}"
      check_mode: false
      when: kup.rollback.backup is not none and (kup.rollback.case == 'C' or kup.rollback.case == 'B' and not kup.rollback.recorded)

    - name: Ask before changing anything
      include_tasks: tasks/confirm.yml
      vars:
        kup_confirmed: "{{ kup_is_confirmed }}"
        kup_answer_with: rollback_confirm
        kup_question: >-
          Case {{ kup.rollback.case }} ({{ {'A': 'packages', 'B': 'components', 'C': 'snapshot'}[kup.rollback.case] }}):
          the cluster will be rolled back to {{ kup.rollback.version }}
          {{ ('and then to ' ~ kup.rollback.then | join(', ') ~ ' ') if kup.rollback.then else '' }}
          {{- 'and lose everything written since the snapshot ' if kup.rollback.case == 'C' else '' }}as shown above.
      when: kup.rollback.case != 'nothing'

    - import_tasks: tasks/rollback-trial.yml
      when: trial and kup.rollback.case != 'nothing'

# Before the first drain. restore-members.yml checks again before it stops anything.
- name: Check that the snapshot can be restored
  hosts: kube_control_plane
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - import_tasks: tasks/restore-check.yml
      when: kup.rollback.case == 'C'

# Also on hosts where nothing else was changed yet. A node is then out of service only for its restart, and if a download
# fails, nothing was rolled back.
- name: Check the package repositories
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars: &packages_exist
    # With --check, the package sources are not restored, so that they do not have the versions.
    kup_has_packages: "{{ not (ansible_check_mode and (kup_sources is changed or kup.node.rollback.joined)) }}"
  tasks:
    - name: Check that the saved versions are available
      when: kup.rollback.case != 'nothing' and kup.node.rollback.restores
      block:
        - name: Restore the package sources
          host_state: {parts: [sources]}
          args: "{{ kup.node.rollback.restore_kubelet }}"
          register: kup_sources

        # The saved key can have expired since.
        - name: Renew the key of the package repository
          kube_repository_key:
          failed_when: false
          when: renew_repository_key

        # The saved sources can be those of the next version, if they were switched by hand before the backup. They are
        # then switched to the previous one.
        - name: Check that the previous version is available
          kube_repository:
            version: "{{ kup.rollback.kubelet_version }}"
            address: "{{ 'keep' if kube_repository == 'keep' else 'switch' }}"
          register: kup_previous_repository
          failed_when: kup_previous_repository is failed and not kup_sources.packages_cached
          when: not ansible_check_mode

        # The kubelet can have deleted them since.
        - name: Pull the images of the static pods
          image_pull: {images: "{{ kup.node.rollback.images }}"}
          register: kup_pulled
          failed_when: kup_pulled.refused | default({}) | length > 0 and not kup_pulled.kubelet_may_pull
          when: kup.node.rollback.images | length > 0

        - name: Download the saved versions
          kube_packages:
            packages: ["{{ item.key }}"]
            version: "{{ item.value }}"
            state: downloaded
            allow_downgrade: true
            repository: null
          loop: "{{ kup.node.rollback.packages | dict2items }}"
          loop_control:
            label: "{{ item.key }} {{ item.value }}"
          when: kup.node.rollback.changes | length > 0 and kup_has_packages

# A dead worker can return at any time.
- name: Cordon the nodes that are left out
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    - name: Cordon the nodes that keep a newer kubelet
      left_out_nodes: {nodes: "{{ kup.rollback.ahead }}"}
      when: kup.rollback.ahead | length > 0

# A kubelet must not be newer than its API server, so all kubelets are rolled back first: those of the workers, then those of
# the control plane nodes. If a node fails, the run ends.
- name: Roll back the workers' packages
  hosts: "{{ kup.drains.workers }}"
  serial: 1
  become: true
  gather_facts: false
  vars: *packages_exist
  tasks:
    - name: Let evicted pods prefer restored nodes
      awaiting_nodes: {version: "{{ kup.rollback.kubelet_version }}"}
      # The rollback works without it.
      failed_when: false
      when: kup.rollback.case != 'nothing' and kup.rollback.api and kup.node.rollback.kubelet

    # The next play has the same block.
    - &packages
      name: Roll back the packages
      when: kup.rollback.case != 'nothing' and kup.node.rollback.restores
      block:
        - import_tasks: tasks/node.yml
          vars:
            node_procedure: rollback
            node_steps: ../kubeadm/rollback-kubelet.yml
          when: kup.node.rollback.kubelet

        - import_tasks: kubeadm/rollback-kubelet.yml
          when: not kup.node.rollback.kubelet and kup.node.rollback.changes | length > 0
      rescue:
        - import_tasks: tasks/optional-hook.yml
          vars: {moment: on_failure}
      rescued_when: false

- name: Roll back the control plane's packages
  hosts: kube_control_plane
  order: reverse_inventory
  serial: 1
  become: true
  gather_facts: false
  vars: *packages_exist
  tasks:
    - *packages

# From 3.6 on, etcd converts its data to the previous minor version while it runs.
- name: Prepare etcd
  hosts: kube_control_plane[0]
  become: true
  gather_facts: false
  tasks:
    - name: Convert the data of etcd
      when: kup.rollback.etcd_downgrade is not none
      block:
        # The upgrade that is rolled back can be the cause of alerts.
        - name: Wait until etcd is healthy
          upgrade_guard: &components {prometheus_url: "", max_unavailable: ""}

        - name: Convert the data
          etcd_downgrade:
            version: "{{ kup.rollback.etcd_downgrade }}"

- name: Roll back the static pods
  hosts: kube_control_plane
  order: reverse_inventory
  serial: 1
  become: true
  gather_facts: false
  tasks:
    - name: Roll back the control plane
      when: kup.rollback.case in ['A', 'B'] and kup.node.rollback.pods | length > 0
      block:
        # Skipped if the API was not healthy when the plan was made: the upgrade that is being
        # rolled back may be the cause.
        - name: Wait until this control plane node can be taken down
          upgrade_guard: *components
          when: kup.rollback.api

        - name: Restore the saved configuration
          host_state: {parts: [pki, config, manifests], keep: "{{ kup.node.rollback.keep }}"}
          args: "{{ kup.node.rollback.restore }}"
          register: kup_configured

        - name: Restart the kubelet with its restored kubeconfig
          systemd:
            name: kubelet
            state: restarted
          when: "'/etc/kubernetes/kubelet.conf' in kup_configured.files"

        - import_tasks: tasks/node-name.yml

        - name: Wait until the control plane runs the saved version
          k8s_info:
            api_version: v1
            kind: Pod
            namespace: kube-system
            name: "{{ item.key }}-{{ kup.node.name }}"
            wait: true
            wait_timeout: "{{ ready_timeout }}"
            wait_definition:
              spec:
                containers:
                  - name: "{{ item.key }}"
                    image: "{{ item.value }}"
          loop: "{{ kup_configured.images | dict2items }}"
          loop_control:
            label: "{{ item.key }}"
          when: not ansible_check_mode

- name: Restore the cluster configuration
  hosts: kube_control_plane[0]
  become: true
  gather_facts: false
  vars:
    kup_dns_objects: "{{ rollback_objects | select('search', 'coredns$') | list }}"
    # Upgrades create them for new certificates, which can stay: in the kubeconfig of this run, or on a node that has joined.
    kup_needed_bindings:
      - _cluster/clusterrolebindings.rbac.authorization.k8s.io/kubeadm:cluster-admins
      - _cluster/clusterrolebindings.rbac.authorization.k8s.io/kubeadm:apiserver-kubelet-client
  tasks:
    - name: Restore the objects that the upgrade changed
      import_tasks: tasks/rollback-objects.yml
      vars:
        kup_patterns: "{{ rollback_objects }}"
        kup_left_out: "{{ kup_needed_bindings + kup_dns_objects }}"
      when: kup.rollback.case == 'B'

    # A soak stores its flags before it replaces a component.
    - name: Remove the flags of a soak from the configuration
      unused_emulation:
      when: kup.rollback.case == 'B' or kup.rollback.case == 'A' and kup.rollback.api

    - name: Restore the labels and annotations that kubeadm has removed from nodes
      cluster_changes: {state: relabelled, version: "{{ kup.rollback.version }}"}
      when: kup.rollback.case == 'B'

    # Every living node has to run the previous version before the rollback counts as complete.
    - name: Wait until every node runs the restored kube-proxy
      proxy_rollout:
      when: kup.rollback.case == 'B'

    # A node without its kube-proxy would send lookups to pods that have ended.
    - name: Restore CoreDNS
      import_tasks: tasks/rollback-objects.yml
      vars: {kup_patterns: "{{ kup_dns_objects }}", kup_left_out: []}
      when: kup.rollback.case == 'B'

    - import_tasks: tasks/dns.yml
      when: kup.rollback.case == 'B' and not ansible_check_mode

- import_playbook: restore-members.yml
  when: kup.rollback.case == 'C'

- name: Forget the upgrade
  hosts: kube_control_plane[0]
  become: true
  gather_facts: false
  tasks:
    - name: Delete the record of its changes
      cluster_changes: {state: forgotten, version: "{{ kup.rollback.version }}"}
      when: kup.rollback.case != 'nothing'

    - name: Delete the record of its parts
      upgrade_part: {version: "{{ kup.rollback.version }}"}
      when: kup.rollback.case != 'nothing'

    # A rollback must not fail for it.
    - name: Delete the Secret that an interrupted kubeadm task has left
      k8s: {state: absent, kind: Secret, namespace: kube-system, name: kup-play-mark}
      failed_when: false
      when: kup.rollback.case != 'nothing' and not ansible_check_mode

- name: Test the nodes that the upgrade has left cordoned
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    - import_tasks: tasks/untested-nodes.yml
      vars: {node_procedure: rollback, kup_may_fail: true, kup_was_tested: "{{ kup.node.needs_drain }}"}
      when: kup.rollback.case != 'nothing'

    # A restored snapshot has lost the cordons.
    - name: Keep the nodes cordoned that are left out, and uncordon those that have caught up
      left_out_nodes: {nodes: "{{ kup.rollback.ahead }}"}

- import_playbook: verify.yml

# For the summary of a run that rolls back by itself.
- name: Record the result
  hosts: kube_control_plane[0]
  stand_ins: "{{ kup.stand_ins }}"
  gather_facts: false
  tasks:
    - name: Record that the rollback is complete
      set_fact:
        restored_version: "{{ kup.rollback.version }}"
      when: not ansible_check_mode and kup.rollback.then | length == 0

    # upgrade.yml would upgrade the cluster again.
    - name: Continue with the version before it
      meta: repeat_playbook
      when: kup.rollback.then | length > 0 and not kup.is_rolling_back and not ansible_check_mode
