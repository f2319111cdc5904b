# kup-play: upgrade-worker.yml
- import_playbook: edits.yml

- name: Prepare the workers
  hosts: "{{ workers_in_order }}"
  become: true
  max_fail_percentage: 0
  vars_files: vars/main.yml
  tasks:
    - &decision {name: Decide whether to roll back, rollback_decision: {}, args: "{{ decision_arguments }}"}
    - when: not is_rolling_back
      block:
        - name: Wait until the API servers run the version
          upgrade_guard: {conditions: components, kubelet_version: "{{ kube_version }}", timeout: "{{ guard_timeout }}"}

        - name: Switch the package repository to this minor version
          kube_repository: {version: "{{ kube_version }}", address: "{{ kube_repository }}"}
          when: kube_repository != 'keep'

        - name: Install kubeadm
          kube_packages: {packages: "{{ tool_packages }}"}
          args: "{{ package_arguments }}"

        - name: Find the nodes whose kubelet is outdated
          outdated_nodes: {version: "{{ kube_version }}", containerd_version: "{{ containerd_version }}"}
          register: outdated_now

        - name: Prepare the kubelet's package
          kube_packages: {packages: [kubelet], state: prepared}
          args: "{{ package_arguments }}"
          when: is_drained
      rescue: [{import_tasks: tasks/failure.yml}]
      rescued_when: rollback_automatically

- name: Upgrade the workers
  hosts: "{{ workers_in_order }}"
  serial: "{{ worker_batches }}"
  become: true
  max_fail_percentage: 0
  vars_files: vars/main.yml
  tasks:
    - *decision
    - {meta: end_host, when: is_rolling_back or upgrade_failed is defined}
    - block:
        - name: Upgrade the kubelet's configuration
          kubeadm: {command: node}
          args: "{{ kubeadm_arguments }}"
        - {meta: end_host, when: not is_drained}

        - name: Let evicted pods prefer upgraded nodes
          awaiting_nodes: {version: "{{ kube_version }}"}

        - import_tasks: tasks/node.yml
          vars: {node_procedure: upgrade, node_steps: ../kubeadm/kubelet.yml, node_version: "{{ kube_version }}"}

        - name: Wait before the next batch
          pause: {seconds: "{{ soak_seconds }}"}
          when: soak_seconds > 0 and not (is_last_batch or ansible_check_mode)
      rescue: [{import_tasks: tasks/failure.yml}]
      rescued_when: rollback_automatically
