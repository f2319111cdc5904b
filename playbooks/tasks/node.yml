# kup-play: tasks/node.yml
# Takes nodes out of service for a `node_procedure`, and runs the file `node_steps` on them. Its parameters count only in
# `vars` of the import; `kup.node` has their values.
- name: Wait for the maintenance window
  maintenance_window: {wait: true}
  args: "{{ maintenance_window }}"
  when: maintenance_window | length > 0 and not kup.node.is_repair

- name: Wait until these nodes can be taken down
  # `kup-play doc upgrade_guard` lists the settings behind its other arguments.
  upgrade_guard:
    conditions: "{{ kup.node.gate }}"
    kubelet_version: "{{ kup.node.kubelet_version }}"
    timeout: "{{ guard_timeout }}"
    max_unavailable: "{{ worker_max_unavailable }}"
  when: kup.node.has_api

- name: Record that the hook after_node is due
  pending_hook: {state: due}
  vars: {moment: after_node}
  when: kup.hook is not none and kup.node.has_api

- name: Run your own tasks before the node is drained
  include_tasks: "{{ 'optional-hook.yml' if kup.node.is_repair else kup.hook }}"
  vars: {moment: before_node}
  when: kup.hook is not none

# The precheck has done that, but a node's turn can come days later.
- name: Check that the kubelet can start again
  next_start: {programs: [kubelet], except: [checkpoint]}
  when: kup.node.procedure == 'upgrade'

- name: Measure what works on the node
  node_test: {state: measured}
  register: kup_measured
  when: not ansible_check_mode and kup.node.has_drain and kup.steps.node_test

- block:
    - name: Drain the node
      # `kup-play doc kubectl_drain` lists the settings behind its other arguments.
      kubectl_drain:
        state: drained
        timeout: "{{ drain_timeout }}"
        force: "{{ drain_force }}"
        delete_emptydir_data: "{{ drain_delete_emptydir_data }}"
        restart_kubelet: true
        skip_accepted: true
        worked: "{{ kup_measured.worked | default(omit) }}"
        # A node that a rollback skips would keep a kubelet that is newer than its API server.
        budget_policy: "{{ 'wait' if kup.node.procedure == 'rollback' and drain_budget_policy == 'skip' else drain_budget_policy }}"
      register: kup_drained
      when: kup.node.has_drain

    - when: not kup_drained.node_skipped | default(false)
      block:
        - name: Check that the node is ready for its steps
          node_protections:

        # A kubelet of another version can restart all pods, including the API server that kube-vip needs to hand over.
        - name: Move the addresses of kube-vip to another node
          virtual_address:
          when: kup.node.kubelet_version | length > 0 and 'kube_control_plane' in group_names

        - import_tasks: "{{ node_steps }}"

        # At the end of the batch, they would restart a service on a node that is tested and in service.
        - name: Run the handlers that the steps have notified
          meta: flush_handlers

        - name: Record that the steps on the node are done
          node_test: {state: due}
          when: kup.node.has_drain

        - name: Wait until the node is Ready
          node_ready: {kubelet_version: "{{ kup.node.kubelet_version }}", timeout: "{{ ready_timeout }}"}
          when: kup.node.has_api and kup.node.gate != 'etcd'

        - import_tasks: node-test.yml
  always:
    # After a failure, this tests a node that was drained.
    - name: Restore the node's scheduling state
      kubectl_drain: {state: restored}
      when: kup.node.has_drain

- import_tasks: node-back.yml

- name: Remove the unused packages
  host_updates: {state: cleaned, exclude: "{{ kup.node.work.exclude }}"}
  when: kup.node.work.is_enabled and maintenance_autoremove and not kup_drained.node_skipped | default(false)
