# Upgrades the kubelet of one node, and containerd if containerd_version is set: drains the node, upgrades
# it, waits until it is Ready and uncordons it unless it was cordoned before. Skips a node that already has
# the versions.
- name: Read the node
  k8s_info:
    api_version: v1
    kind: Node
    name: "{{ inventory_hostname }}"
  register: current

# An interrupted run may just have restarted the kubelet. If the node stays not Ready, the verification reports it.
- name: Wait until an upgraded node is Ready
  k8s_info:
    api_version: v1
    kind: Node
    name: "{{ inventory_hostname }}"
    wait: true
    wait_timeout: "{{ ready_timeout }}"
  failed_when: false
  when: not ansible_check_mode and current.resources[0].status.nodeInfo.kubeletVersion == 'v' ~ kube_version

- name: Upgrade the kubelet unless it has the version
  when: info.kubeletVersion != 'v' ~ kube_version or new_containerd
  vars:
    info: "{{ current.resources[0].status.nodeInfo }}"
    wanted_containerd: "containerd://v?{{ containerd_version | default('') | string | regex_escape }}([^0-9]|$)"
    new_containerd: >-
      {{ containerd_version | default('') | string | length > 0
         and info.containerRuntimeVersion is match('containerd://')
         and info.containerRuntimeVersion is not match(wanted_containerd) }}
  block:
    - name: Run your own tasks before the node is drained
      import_tasks: hook.yml
      vars:
        moment: before_node

    # The kubelet itself is replaced after the drain: if that fails, a restart must not start the new version.
    - name: Prepare the kubelet's package
      kube_packages:
        packages: [kubelet]
        version: "{{ kube_package_version }}"
        programs: "{{ kube_programs }}"
        folder: "{{ host_backup_dir }}"
        state: prepared
      when: not ansible_check_mode

    - name: Upgrade the kubelet of a drained node
      block:
        - name: Drain the node
          kubectl_drain:
            name: "{{ inventory_hostname }}"
            state: drained
            ignore_daemonsets: true
            delete_emptydir_data: "{{ drain_delete_emptydir_data }}"
            force: "{{ drain_force }}"
            grace_period: "{{ drain_grace_period }}"
            timeout: "{{ drain_timeout }}"
            budget_policy: "{{ drain_budget_policy }}"
            budget_timeout: "{{ drain_budget_timeout }}"
            budget_policies: "{{ drain_budget_policies }}"
            order: "{{ drain_order }}"
            wait_for: "{{ drain_wait_for }}"
            volume_timeout: "{{ drain_volume_timeout }}"
            restart_kubelet: true
          register: drained

        - name: Report that the node was skipped
          debug:
            msg: "{{ drained.msg }}"
          when: drained.node_skipped | default(false)

        - name: Upgrade containerd
          when: new_containerd and not (drained.node_skipped | default(false))
          block:
            - name: Install containerd
              include_tasks: containerd.yml
              vars:
                download_only: false

            - name: Restart containerd
              systemd:
                name: containerd
                state: restarted

        - name: Run your own tasks on the drained node
          include_tasks: "{{ node_tasks if node_tasks is match('/') else inventory_dir | default(playbook_dir) ~ '/' ~ node_tasks }}"
          when: node_tasks | default('') | length > 0 and not (drained.node_skipped | default(false))

        # kubectl has come with kubeadm, unless the run has left out that task.
        - name: Install kubelet and kubectl
          kube_packages:
            packages: [kubelet, kubectl]
            version: "{{ kube_package_version }}"
            programs: "{{ kube_programs }}"
            folder: "{{ host_backup_dir }}"
          when:
            - not (drained.node_skipped | default(false))
            # With --check, the repository is not switched, so that it does not have the version.
            - not (ansible_check_mode and switched_repository | default({}) is changed)

        - name: Restart the kubelet
          systemd:
            name: kubelet
            state: restarted
            daemon_reload: true
          when: not (drained.node_skipped | default(false))

        - name: Wait until the control plane runs with the new kubelet
          kubelet_status:
            settle: true
          when:
            - inventory_hostname in groups['kube_control_plane']
            - not ansible_check_mode and not (drained.node_skipped | default(false))

        - name: Wait until the node is Ready with the new version
          k8s_info:
            api_version: v1
            kind: Node
            name: "{{ inventory_hostname }}"
            wait: true
            wait_timeout: "{{ ready_timeout }}"
            wait_definition:
              status:
                nodeInfo:
                  kubeletVersion: "v{{ kube_version }}"
          when: not ansible_check_mode and not (drained.node_skipped | default(false))

        # The kubelet is also Ready if containerd cannot start pods with its configuration.
        - name: Check that containerd can start a pod
          include_tasks: start-pod.yml
          vars:
            pause_image: "{{ kube_images.images | select('search', '/pause:') | first }}"
          when:
            - new_containerd and not (ansible_check_mode or drained.node_skipped | default(false))
            - kube_images.images | default([]) | select('search', '/pause:') | length > 0
      always:
        - name: Restore the node's scheduling state
          kubectl_drain:
            name: "{{ inventory_hostname }}"
            state: restored

    - name: Run your own tasks after the node is back
      import_tasks: hook.yml
      vars:
        moment: after_node
      when: not (drained.node_skipped | default(false))
