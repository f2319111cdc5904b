# kup-play: tasks/node.yml
# Takes nodes out of service for a `node_procedure`, runs the file `node_steps`, and waits for the kubelet `node_version`.
- name: Wait for the maintenance window
  maintenance_window: {wait: true}
  args: "{{ maintenance_window }}"
  when: maintenance_window | length > 0 and not is_repair

- name: Wait until these nodes can be taken down
  upgrade_guard: {conditions: "{{ gate_conditions }}", kubelet_version: "{{ node_version }}"}
  args: "{{ guard_arguments }}"
  when: has_api

- name: Run your own tasks before the node is drained
  include_tasks: "{{ node_hook }}"
  vars: {moment: before_node}
  when: hook_file is file

- block:
    - name: Drain the node
      kubectl_drain: {state: drained}
      args: "{{ drain_arguments }}"
      register: drained
      when: has_drain

    - when: not drained.node_skipped | default(false)
      block:
        - import_tasks: "{{ node_steps }}"

        - name: Wait until the node is Ready
          node_ready: {kubelet_version: "{{ node_version }}", timeout: "{{ ready_timeout }}"}
          when: has_api

        - name: Run your own tasks before the node is uncordoned
          include_tasks: "{{ node_hook }}"
          vars: {moment: before_uncordon}
          when: hook_file is file
  always:
    - name: Restore the node's scheduling state
      kubectl_drain: {state: restored}
      when: has_drain

- name: Run your own tasks after the node is back
  include_tasks: "{{ node_hook }}"
  vars: {moment: after_node}
  when: hook_file is file
