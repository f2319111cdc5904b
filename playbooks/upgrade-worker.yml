# kup-play: upgrade-worker.yml
- import_playbook: edits.yml

# All workers at once: nothing restarts yet.
- name: Prepare the workers
  hosts: "{{ kup.drains.workers }}"
  become: true
  max_fail_percentage: 0
  tasks:
    - name: Decide whether to roll back
      rollback_decision:

    - when: kup.node.needs_kubeadm and not kup.is_rolling_back
      block:
        # No worker is taken down here, so alerts and the limit on unavailable workers do not apply.
        - name: Wait until the API servers run the version
          upgrade_guard:
            conditions: components
            kubelet_version: "{{ kube_version }}"
            max_unavailable: ""
            prometheus_url: ""

        - name: Switch the package repository to this minor version
          kube_repository:
          when: kube_repository != 'keep'

        # kubectl needs no drain, so it is installed ahead of the kubelet.
        - name: Install kubeadm
          kube_packages:
            packages: "{{ ['kubeadm', 'kubectl'] if kup.upgrades_kubelets else ['kubeadm'] }}"

        - name: Prepare the kubelet's package
          kube_packages: {packages: [kubelet], state: prepared}
          when: kup.node.needs_drain
      rescue:
        - import_tasks: tasks/failure.yml
      rescued_when: rollback_automatically

- name: Upgrade the workers
  hosts: "{{ kup.drains.workers }}"
  serial: "{{ kup.drains.serial or worker_serial }}"
  become: true
  max_fail_percentage: 0
  tasks:
    - name: Decide whether to roll back
      rollback_decision:

    - meta: end_host
      when: not kup.node.needs_kubeadm or kup.is_rolling_back or kup.node.has_failed

    - block:
        # The kubelet skips this version, or has it already.
        - name: Upgrade the configuration of a kubelet that stays
          kubeadm: {command: node}
          when: not kup.node.needs_drain

        - meta: end_host
          when: not kup.node.needs_drain

        - name: Let evicted pods prefer upgraded nodes
          awaiting_nodes: {version: "{{ kube_version }}"}

        # The window, the gate and the drain; then kubeadm and the kubelet; then the uncordon.
        - import_tasks: tasks/node.yml
          vars:
            node_procedure: upgrade
            node_steps: ../kubeadm/worker-kubelet.yml

        - name: Wait before the next batch
          pause: {seconds: "{{ soak_seconds }}"}
          when: soak_seconds > 0 and not (kup.node.is_in_last_batch or ansible_check_mode)

        # The verification follows the last batch.
        - import_tasks: tasks/after-batch.yml
          when: app_checks | length > 0 and not kup.node.is_in_last_batch
      rescue:
        - import_tasks: tasks/failure.yml
      rescued_when: rollback_automatically

- name: End the cordons of an earlier rollback
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    - name: Uncordon the nodes that a rollback has left out
      left_out_nodes:
      when: not kup.is_rolling_back
