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
  vars_files: vars/main.yml
  vars:
    is_confirmed: "{{ rollback_confirm | bool or rollback_confirmed | default(false) and rollback.case != 'C' }}"
  tasks:
    - name: Lock the cluster until the end of the run
      lock_cluster:

    - name: Watch the Services until the end of the run
      watch_services:

    - import_tasks: tasks/rollback-plan.yml

    - name: Gather facts about the hosts that are still nodes
      setup:
      when: inventory_hostname not in rollback.left

    - name: Check that the cluster can be rolled back
      fail:
        msg: "{{ rollback.msg }}"
      when: rollback.problems is defined
      run_once: true

    - name: Plan the drains
      drain_plan:
        nodes: "{{ rollback.hosts | dict2items | selectattr('value.kubelet') | map(attribute='key') | list }}"
        repair: true
      args: "{{ drain_plan_arguments }}"
      register: drains
      # The rollback works without it.
      failed_when: false
      when: rollback.case != 'nothing' and rollback.api

    - name: Show the plan
      debug:
        msg: "{{ [rollback.msg] + rollback.steps + rollback.lines + drains.lines | default([]) }}"
      run_once: true

    # An upgrade that rolls back by itself has nobody to ask.
    - name: Check that no conflict is decided unseen
      fail:
        msg: |-
          cannot roll back: the upgrade and somebody else have changed {{ rollback.conflicts | join('; ') }}
          hint: add --prefer previous or --prefer current
      when: rollback.conflicts | length > 0 and is_confirmed and not (rollback_prefer or is_rolling_back)
      run_once: true

    # restore-members.yml restores the decrypted snapshot.
    - name: Decrypt the backup until the run ends
      backup_encryption:
        state: opened
        path: "{{ rollback.backup }}"
      check_mode: false
      register: opened_backup
      when: rollback.backup is not none and (rollback.case == 'C' or rollback.case == 'B' and not rollback.recorded)

    - name: Ask before changing anything
      include_tasks: tasks/confirm.yml
      vars:
        confirmed: "{{ is_confirmed }}"
        answer_with: rollback_confirm
        question: >-
          Case {{ rollback.case }}: the cluster will be rolled back to {{ rollback.version }}
          {{ ('and then to ' ~ rollback.then | join(', ') ~ ' ') if rollback.then else '' }}
          {{- 'and lose everything written since the snapshot ' if rollback.case == 'C' else '' }}as shown above.
      when: rollback.case != 'nothing'

    # The variable of a host remains when the playbook is repeated for the next version.
    - name: Remember the confirmation
      add_host:
        name: "{{ inventory_hostname }}"
        rollback_confirmed: true
      changed_when: false
      when: rollback.then | length > 0

    - import_tasks: tasks/rollback-trial.yml
      when: trial and rollback.case != 'nothing'

    - name: Show the findings of the trial
      debug:
        msg: "{{ tried_rollback.lines }}"
      when: tried_rollback.lines | default([]) | length > 0
      run_once: true

# Before the first drain. restore-members.yml checks again before it stops anything.
- name: Check that the snapshot can be restored
  hosts: kube_control_plane
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars_files: vars/main.yml
  vars: &restore
    restore_snapshot: "{{ rollback.snapshot }}"
    restore_state: "{{ rollback.hosts[inventory_hostname].restore | default({}, true) }}"
    restore_keep: "{{ rollback.hosts[inventory_hostname].keep | default([]) }}"
    restore_etcd_tag: "{{ rollback.hosts[inventory_hostname].components.etcd | default('') }}"
  tasks:
    - import_tasks: tasks/restore-check.yml
      when: rollback.case == 'C'

# Also on hosts where nothing else was changed yet. A node is then out of service only for its restart, and if a download
# fails, nothing was rolled back.
- name: Check the package repositories
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars_files: vars/main.yml
  tasks:
    - name: Check that the saved versions are available
      when: rollback.case != 'nothing' and back.restores
      block:
        - name: Restore the package sources
          host_state: {parts: [sources]}
          args: "{{ back.restore_kubelet }}"
          register: sources

        # The saved key can have expired since.
        - name: Renew the key of the package repository
          kube_repository_key:
          failed_when: false
          when: renew_repository_key

        # The saved sources can be those of the next version, if they were switched by hand before the backup. They are
        # then switched to the previous one.
        - name: Check that the previous version is available
          kube_repository:
            version: "{{ rollback.kubelet_version }}"
            address: "{{ 'keep' if kube_repository == 'keep' else 'switch' }}"
          register: previous_repository
          failed_when: previous_repository is failed and not sources.packages_cached
          when: not ansible_check_mode

        # The kubelet can have deleted them since.
        - name: Pull the images of the static pods
          image_pull: {images: "{{ back.images }}"}
          register: pulled
          failed_when: pulled.refused | default({}) | length > 0 and not pulled.kubelet_may_pull
          when: back.images | length > 0

        - name: Download the saved versions
          kube_packages:
            packages: ["{{ item.key }}"]
            version: "{{ item.value }}"
            state: downloaded
            allow_downgrade: true
          args: "{{ program_arguments }}"
          loop: "{{ back.packages | dict2items }}"
          loop_control:
            label: "{{ item.key }} {{ item.value }}"
          # With --check, the package sources are not restored, so that they do not have the versions.
          when: back.changes | default({}) | length > 0 and not (ansible_check_mode and (sources is changed or back.joined))

# A kubelet must not be newer than its API server, so all kubelets are rolled back first: those of the workers, then those of
# the control plane nodes. If a node fails, the run ends.
- name: Roll back the workers' packages
  hosts: "{{ planned_workers }}"
  serial: 1
  become: true
  gather_facts: false
  vars_files: vars/main.yml
  tasks:
    - name: Let evicted pods prefer restored nodes
      awaiting_nodes: {version: "{{ rollback.kubelet_version }}"}
      # The rollback works without it.
      failed_when: false
      when: rollback.case != 'nothing' and rollback.api and back.kubelet

    # The next play has the same block.
    - &packages
      name: Roll back the packages
      when: rollback.case != 'nothing' and back.restores
      block:
        - import_tasks: tasks/node.yml
          vars:
            node_procedure: rollback
            node_steps: ../kubeadm/rollback-kubelet.yml
            node_version: "{{ rollback.kubelet_version }}"
          when: back.kubelet

        - import_tasks: kubeadm/rollback-kubelet.yml
          when: not back.kubelet and back.changes | length > 0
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
  vars_files: vars/main.yml
  tasks:
    - *packages

# From 3.6 on, etcd converts its data to the previous minor version while it runs.
- name: Prepare etcd
  hosts: kube_control_plane[0]
  become: true
  gather_facts: false
  tasks:
    - name: Convert the data of etcd
      when: rollback.etcd_downgrade is not none
      block:
        - name: Wait until etcd is healthy
          upgrade_guard:
            timeout: "{{ guard_timeout }}"

        - name: Convert the data
          etcd_downgrade:
            version: "{{ rollback.etcd_downgrade }}"

- name: Roll back the static pods
  hosts: kube_control_plane
  order: reverse_inventory
  serial: 1
  become: true
  gather_facts: false
  vars_files: vars/main.yml
  tasks:
    - name: Roll back the control plane
      when: rollback.case in ['A', 'B'] and back.pods | length > 0
      block:
        # Skipped if the API was not healthy when the plan was made: the upgrade that is being
        # rolled back may be the cause.
        - name: Wait until this control plane node can be taken down
          upgrade_guard:
            timeout: "{{ guard_timeout }}"
          when: rollback.api

        - name: Restore the saved configuration
          host_state: {parts: [pki, config, manifests], keep: "{{ back.keep }}"}
          args: "{{ back.restore }}"
          register: configured

        - name: Restart the kubelet with its restored kubeconfig
          systemd:
            name: kubelet
            state: restarted
          when: "'/etc/kubernetes/kubelet.conf' in configured.files"

        - name: Wait until the control plane runs the saved version
          k8s_info:
            api_version: v1
            kind: Pod
            namespace: kube-system
            name: "{{ item.key }}-{{ inventory_hostname }}"
            wait: true
            wait_timeout: "{{ ready_timeout }}"
            wait_definition:
              spec:
                containers:
                  - name: "{{ item.key }}"
                    image: "{{ item.value }}"
          loop: "{{ configured.images | dict2items }}"
          loop_control:
            label: "{{ item.key }}"
          when: not ansible_check_mode

- name: Restore the cluster configuration
  hosts: kube_control_plane[0]
  become: true
  gather_facts: false
  vars:
    dns_objects: "{{ rollback_objects | select('search', 'coredns$') | list }}"
  tasks:
    - name: Restore the objects that the upgrade changed
      import_tasks: tasks/rollback-objects.yml
      vars:
        patterns: "{{ rollback_objects }}"
        # The binding is created by the upgrade to 1.29. The kubeconfig of this run may depend on it.
        left_out: "{{ ['_cluster/clusterrolebindings.rbac.authorization.k8s.io/kubeadm:cluster-admins'] + dns_objects }}"
      when: rollback.case == 'B'

    - name: Check whether the cluster runs kube-proxy
      k8s_info:
        api_version: apps/v1
        kind: DaemonSet
        namespace: kube-system
        name: kube-proxy
      register: proxies
      when: rollback.case == 'B'

    # Every node has to run the previous version before the rollback counts as complete.
    - name: Wait until every node runs the restored kube-proxy
      k8s_info:
        api_version: apps/v1
        kind: DaemonSet
        namespace: kube-system
        name: kube-proxy
        wait: true
        wait_timeout: "{{ ready_timeout }}"
      when: rollback.case == 'B' and not ansible_check_mode and proxies.resources | length > 0

    # A node without its kube-proxy would send lookups to pods that have ended.
    - name: Restore CoreDNS
      import_tasks: tasks/rollback-objects.yml
      vars: {patterns: "{{ dns_objects }}", left_out: []}
      when: rollback.case == 'B'

    - import_tasks: tasks/dns.yml
      when: rollback.case == 'B' and not ansible_check_mode

- import_playbook: restore-members.yml
  vars: *restore
  when: rollback.case == 'C'

- name: Forget the upgrade
  hosts: kube_control_plane[0]
  become: true
  gather_facts: false
  tasks:
    - name: Delete the record of its changes
      cluster_changes: {state: forgotten, version: "{{ rollback.version }}"}
      when: rollback.case != 'nothing'

    # A rollback must not fail for it.
    - name: Delete the Secret that an interrupted kubeadm task has left
      k8s: {state: absent, kind: Secret, namespace: kube-system, name: kup-play-mark}
      failed_when: false
      when: rollback.case != 'nothing' and not ansible_check_mode

- import_playbook: verify.yml
  vars:
    verify_version: "{{ rollback.version }}"
    verify_kubelet_version: "{{ rollback.kubelet_version }}"

# For the summary of a run that rolls back by itself.
- name: Record the result
  hosts: kube_control_plane[0]
  gather_facts: false
  tasks:
    - name: Record that the rollback is complete
      set_fact:
        restored_version: "{{ rollback.version }}"
      when: not ansible_check_mode and rollback.then | length == 0

    # upgrade.yml would upgrade the cluster again.
    - name: Continue with the version before it
      meta: repeat_playbook
      when: rollback.then | length > 0 and rollback_reasons | default([]) | length == 0 and not ansible_check_mode
