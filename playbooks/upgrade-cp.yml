# kup-play: upgrade-cp.yml
# Upgrades the control plane nodes with the steps of the guide "Upgrading kubeadm clusters".
#
# On one node after another:
#   1. Switch the package repository, and install kubeadm  kubeadm/packages.yml, via tasks/package-step.yml
#   2. kubeadm upgrade apply, or kubeadm upgrade node      this file
# Then, again on one node after another:
#   3. Drain the node                                      tasks/node.yml
#   4. Install kubelet and kubectl                         kubeadm/kubelet.yml, via kubeadm/control-plane-kubelet.yml
#   5. Restart the kubelet                                 kubeadm/kubelet.yml
#   6. Uncordon the node                                   tasks/node.yml
#
# Beyond the guide, edits.yml keeps manual edits, kubeadm/etcd-patch.yml prepares etcd for 3.7, tasks/node-test.yml and
# tasks/node-back.yml test each node, and tasks/checkpoint.yml and tasks/failure.yml decide how the run
# continues after a failure.
- import_playbook: plan.yml
  when: kup.plan is none

- name: Record the objects for a rollback
  hosts: kube_control_plane[0]
  stand_ins: "{{ kup.stand_ins }}"
  become: true
  gather_facts: false
  tasks:
    - name: Check that no node has come under pressure
      node_pressure: {hosts: "{{ kup.plan.hosts }}"}
      when: kup.has_work

    # A run whose precheck has planned the drains has done that before its backup.
    - name: Check that the nodes can start pods
      pod_start: {hosts: "{{ kup.plan.hosts }}", addons: true}
      when: kup.has_work and not kup.drains.nodes

    - name: Record the objects before the upgrade
      cluster_changes: {state: begun}
      when: kup.plan.has_control_plane

- import_playbook: edits.yml

- name: Measure the network
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    - name: Measure the network of some nodes
      cluster_test: {state: measured}
      register: kup_network
      when: kup.plan.has_control_plane

- name: Prepare etcd for its next minor version
  hosts: kube_control_plane
  serial: 1
  become: true
  gather_facts: false
  tasks:
    - when: inventory_hostname in kup.plan.etcd
      block:
        - name: Check that the node can start the new etcd
          pod_start: {hosts: ["{{ inventory_hostname }}"], etcd_image: "{{ kup.plan.etcd[inventory_hostname] }}"}

        - name: Check that etcd can start again
          next_start: {programs: [etcd]}

        - import_tasks: tasks/node.yml
          vars:
            node_procedure: upgrade-etcd
            node_steps: ../kubeadm/etcd-patch.yml
            node_gate: components
            node_drain: false

# First the components of all control plane nodes, then their kubelets: a load balancer can send a kubelet to any API
# server, and none of them must be older than the kubelet (kubernetes/kubernetes#127316).
# If a whole batch fails, the run ends before any worker is changed. any_errors_fatal is not set: as in Ansible, it counts
# an unreachable host twice, which does not equal the size of the batch, and the run would continue.
- name: Upgrade the control plane nodes
  hosts: kube_control_plane
  serial: 1
  become: true
  gather_subset: "{{ kup.gather_subset }}"
  tasks:
    - import_tasks: tasks/checkpoint.yml

    - when: kup.node.runs_kubeadm
      block:
        - name: Wait for the maintenance window
          maintenance_window: {wait: true}
          args: "{{ maintenance_window }}"
          when: maintenance_window | length > 0

        - name: Wait until this control plane node can be taken down
          # `kup-play doc upgrade_guard` lists the settings behind its other arguments.
          upgrade_guard: {timeout: "{{ guard_timeout }}", health_ignore: "{{ health_ignore }}"}

        # The downloads can have made the kubelet delete images, and a resumed run can come days later.
        - name: Check that this control plane node can still start pods
          pod_start: {hosts: ["{{ inventory_hostname }}"]}

        - name: Check that its programs can still start
          next_start: {programs: [kubelet, etcd, control_plane], except: [checkpoint, sandbox]}

        # Step 1. kubectl must not be older than the API server by more than one minor version.
        - name: Install kubeadm
          include_tasks: tasks/package-step.yml
          vars:
            kup_packages: {step: install, names: [kubeadm, kubectl], version: "{{ kube_version }}"}

        # Step 2.
        - name: Upgrade the control plane components
          # `kup-play doc kubeadm` lists the settings behind its other arguments.
          kubeadm:
            command: "{{ 'apply' if kup.node.is_first_control_plane else 'node' }}"
            version: "{{ kube_version }}"
            ignore_preflight_errors: "{{ kubeadm_ignore_preflight_errors }}"
            shorten_outages: "{{ shorten_outages }}"
            # The drained node does that: kubeadm/control-plane-kubelet.yml.
            restart_kubelet: "{{ not (kup.upgrades_kubelets or upgrade_step == 'soak') }}"
            # kube-proxy must not be newer than a version that another API server still emulates.
            addons: "{{ upgrade_step != 'finish' or kup.node.is_in_last_batch }}"
            hold_proxy: true
            hold_coredns: true
          register: kup_components

        - when: kup_components.holds_proxy | default(false)
          block:
            - name: Test the new kube-proxy on one node
              proxy_test:

            - name: Replace kube-proxy in the batches of the workers
              proxy_waves: {hosts: "{{ kup.drains.workers }}", serial: "{{ kup.drains.serial }}"}

            - name: Replace kube-proxy on the other nodes
              kubeadm: {command: proxy}

        - when: kup_components.holds_coredns | default(false)
          block:
            # A node that has not reconnected would send lookups to the old pods.
            - name: Wait until the nodes follow a new endpoint
              proxy_sync:

            - name: Upgrade CoreDNS
              kubeadm: {command: coredns, version: "{{ kube_version }}"}

        - name: Record the objects after the upgrade
          cluster_changes: {state: ended}
          when: kup.node.is_in_last_batch

        - name: Replace kube-proxy on the nodes that are Ready
          proxy_rollout:
          when: kup.node.is_in_last_batch and kup.drains.absent | length > 0

        # kubeadm copies the database of etcd at each upgrade, and never deletes the copies.
        - name: Delete kubeadm's old backups
          stored_files: {state: absent, kubeadm_backups: "{{ kubeadm_backups_keep }}"}
          when: kubeadm_backups_keep > 0
      rescue:
        - import_tasks: tasks/failure.yml
      rescued_when: rollback_automatically

- name: Test the network
  hosts: kube_control_plane[0]
  stand_ins: "{{ kup.stand_ins }}"
  become: true
  gather_facts: false
  tasks:
    - import_tasks: tasks/checkpoint.yml

    - when: kup_was_measured and not kup.is_rolling_back
      vars:
        kup_was_measured: "{{ kup_network.sample | default({}) | length > 0 }}"
      block:
        - name: Wait for the new kube-proxy and CoreDNS
          k8s_health:
            before: baseline
            timeout: "{{ ready_timeout }}"
            # A large cluster would wait for hours, for a kube-proxy that the next version replaces again.
            accept_rollouts: "{{ not kup.upgrades_kubelets and kup.plan.hosts | length > 20 }}"

        - name: Test the network of the same nodes
          cluster_test: {state: passed, sample: "{{ kup_network.sample }}"}

        - name: Check your applications
          import_tasks: tasks/app-checks.yml
          vars: {kup_checks: "{{ app_checks }}"}
          when: kup.upgrades_kubelets
      rescue:
        - import_tasks: tasks/failure.yml
          vars: {kup_is_verification: true}
      rescued_when: rollback_automatically

- name: Upgrade the control plane's kubelets
  hosts: kube_control_plane
  serial: 1
  become: true
  gather_subset: "{{ kup.gather_subset }}"
  tasks:
    - import_tasks: tasks/checkpoint.yml

    - when: kup.node.gets_kubelet
      block:
        # The kubelet itself is replaced after the drain: if that fails, a restart must not start the new version.
        - name: Prepare the kubelet's package
          include_tasks: tasks/package-step.yml
          vars:
            kup_packages: {step: prepare, names: [kubelet], version: "{{ kube_version }}"}
          when: not kup.has_own_packages

        # Steps 3 to 6: tasks/node.yml runs `node_steps` between the drain and the uncordon.
        - import_tasks: tasks/node.yml
          vars:
            node_procedure: upgrade
            node_steps: ../kubeadm/control-plane-kubelet.yml

        - import_tasks: tasks/after-batch.yml
          when: app_checks | length > 0
      rescue:
        - import_tasks: tasks/failure.yml
      rescued_when: rollback_automatically
