# kup-play: upgrade-worker.yml
# Upgrades the workers with the steps of the guide "Upgrading Linux nodes". Unlike there, kubeadm runs after the drain,
# so that the old kubelet never restarts with the new configuration.
#
# On all workers at once:
#   1. Switch the package repository, and install kubeadm  kubeadm/packages.yml, via tasks/package-step.yml
# Then, on one batch after another:
#   2. Drain the node                                      tasks/node.yml
#   3. kubeadm upgrade node                                kubeadm/worker-kubelet.yml
#   4. Install kubelet and kubectl                         kubeadm/kubelet.yml
#   5. Restart the kubelet                                 kubeadm/kubelet.yml
#   6. Uncordon the node                                   tasks/node.yml
#
# Beyond the guide, edits.yml keeps manual edits, tasks/node-test.yml and tasks/node-back.yml test each node, and
# tasks/checkpoint.yml and tasks/failure.yml decide how the run continues after a failure.
- import_playbook: edits.yml

# All workers at once: nothing restarts yet.
- name: Prepare the workers
  hosts: "{{ kup.drains.workers }}"
  become: true
  gather_subset: "{{ kup.gather_subset }}"
  max_fail_percentage: 0
  tasks:
    - import_tasks: tasks/checkpoint.yml

    - when: kup.node.runs_kubeadm
      block:
        # No worker is taken down here, so alerts and the limit on unavailable workers do not apply.
        - name: Wait until the API servers run the version
          upgrade_guard:
            conditions: components
            kubelet_version: "{{ kube_version }}"
            max_unavailable: ""
            prometheus_url: ""

        # Step 1. kubectl needs no drain, so it is installed ahead of the kubelet.
        - name: Install kubeadm
          include_tasks: tasks/package-step.yml
          vars:
            kup_packages:
              step: install
              names: "{{ ['kubeadm', 'kubectl'] if kup.upgrades_kubelets else ['kubeadm'] }}"
              version: "{{ kube_version }}"

        - name: Prepare the kubelet's package
          include_tasks: tasks/package-step.yml
          vars:
            kup_packages: {step: prepare, names: [kubelet], version: "{{ kube_version }}"}
          when: kup.node.needs_drain and not kup.has_own_packages
      rescue:
        - import_tasks: tasks/failure.yml
      rescued_when: rollback_automatically

- name: Upgrade the workers
  hosts: "{{ kup.drains.workers }}"
  serial: "{{ kup.drains.serial or worker_serial }}"
  become: true
  gather_subset: "{{ kup.gather_subset }}"
  max_fail_percentage: 0
  tasks:
    - import_tasks: tasks/checkpoint.yml

    - meta: end_host
      when: not kup.node.runs_kubeadm or kup.node.has_failed

    - block:
        # The kubelet skips this version, or has it already.
        - name: Upgrade the configuration of a kubelet that stays
          kubeadm: {command: node, version: "{{ kube_version }}"}
          when: not kup.node.needs_drain

        - meta: end_host
          when: not kup.node.needs_drain

        - name: Let evicted pods prefer upgraded nodes
          awaiting_nodes: {version: "{{ kube_version }}"}

        # Steps 2 to 6: tasks/node.yml runs `node_steps` between the drain and the uncordon.
        - import_tasks: tasks/node.yml
          vars:
            node_procedure: upgrade
            node_steps: ../kubeadm/worker-kubelet.yml

        - import_tasks: tasks/soak.yml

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
