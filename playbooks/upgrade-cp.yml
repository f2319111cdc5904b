# kup-play: upgrade-cp.yml
- name: Record the objects for a rollback
  hosts: kube_control_plane[0]
  become: true
  gather_facts: false
  vars_files: vars/main.yml
  tasks:
    - name: Record the objects before the upgrade
      cluster_changes: {state: begun, health: "{{ health_before | default(none) }}"}
      args: "{{ record_arguments }}"
      when: upgrade_needed | default(true)

- import_playbook: edits.yml

# First the components of all control plane nodes, then their kubelets: a load balancer can send a kubelet to any API
# server, and none of them must be older than the kubelet (kubernetes/kubernetes#127316).
# If a whole batch fails, the run ends before any worker is changed. any_errors_fatal is not set: as in Ansible, it counts
# an unreachable host twice, which does not equal the size of the batch, and the run would continue.
- name: Upgrade the control plane nodes
  hosts: kube_control_plane
  serial: 1
  become: true
  vars_files: vars/main.yml
  vars:
    is_first: "{{ inventory_hostname == groups['kube_control_plane'][0] }}"
  tasks:
    - name: Decide whether to roll back
      rollback_decision:
      args: "{{ decision_arguments }}"

    - when: not is_rolling_back
      block:
        - name: Wait for the maintenance window
          maintenance_window: {wait: true}
          args: "{{ maintenance_window }}"
          when: maintenance_window | length > 0

        - name: Wait until this control plane node can be taken down
          upgrade_guard:
          args: "{{ guard_arguments }}"

        - name: Switch the package repository to this minor version
          kube_repository: {version: "{{ kube_version }}", address: "{{ kube_repository }}"}
          when: kube_repository != 'keep'

        # kubectl must not be older than the API server by more than one minor version.
        - name: Install kubeadm
          kube_packages: {packages: [kubeadm, kubectl]}
          args: "{{ package_arguments }}"

        - name: Plan the upgrade
          kubeadm: {command: plan}
          args: "{{ kubeadm_arguments }}"
          when: is_first and not ansible_check_mode
          changed_when: false

        - name: Upgrade the control plane components
          kubeadm:
            command: "{{ 'apply' if is_first else 'node' }}"
            # The drained node does that: kubeadm/control-plane-kubelet.yml.
            restart_kubelet: "{{ not (upgrades_kubelets or is_soak) }}"
            # kube-proxy must not be newer than a version that another API server still emulates.
            addons: "{{ upgrade_step != 'finish' or is_last_batch }}"
          args: "{{ kubeadm_arguments }}"

        - name: Record the objects after the upgrade
          cluster_changes: {state: ended}
          args: "{{ record_arguments }}"
          when: is_last_batch

        # kubeadm copies the database of etcd at each upgrade, and never deletes the copies.
        - name: Delete kubeadm's old backups
          stored_files: {state: absent, kubeadm_backups: "{{ kubeadm_backups_keep }}"}
          when: kubeadm_backups_keep > 0
      rescue:
        - import_tasks: tasks/failure.yml
      rescued_when: rollback_automatically

- name: Upgrade the control plane's kubelets
  hosts: kube_control_plane
  serial: 1
  become: true
  vars_files: vars/main.yml
  tasks:
    - name: Decide whether to roll back
      rollback_decision:
      args: "{{ decision_arguments }}"

    - when: upgrades_kubelets and not is_rolling_back
      block:
        - name: Find the nodes whose kubelet is outdated
          outdated_nodes: {version: "{{ kube_version }}", containerd_version: "{{ containerd_version }}"}
          register: outdated_now

        - meta: end_host
          when: inventory_hostname not in outdated.nodes

        # The kubelet itself is replaced after the drain: if that fails, a restart must not start the new version.
        - name: Prepare the kubelet's package
          kube_packages: {packages: [kubelet], state: prepared}
          args: "{{ package_arguments }}"

        - import_tasks: tasks/node.yml
          vars:
            node_procedure: upgrade
            node_steps: ../kubeadm/control-plane-kubelet.yml
            node_version: "{{ kube_version }}"
      rescue:
        - import_tasks: tasks/failure.yml
      rescued_when: rollback_automatically
