# kup-play: procedures/reconfigure/main.yml
# Changes the settings of the control plane, the kubelets and kube-proxy, on one node after the other.
#   kup-play reconfigure settings.yml -i inventory.yml
- name: Plan the change of settings
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Check that there is something to change
      assert:
        that: reconfigure_file | length > 0 or drop_edits | length > 0
        fail_msg: |-
          no file with settings given
          hint: write one with kup-play reconfigure --export FILE
        quiet: true
      run_once: true

    - name: Check that the host is reachable
      ping:

    - name: Lock the cluster until the end of the run
      lock_cluster:

    - name: Compare the settings with those of the nodes
      cluster_settings: {state: planned, file: "{{ reconfigure_file }}", drop: "{{ drop_edits }}", patches: "{{ kubeadm_patches }}"}

    - name: Plan the drains
      drain_plan: {nodes: "{{ kup_planned }}", settle: "{{ precheck_settle }}"}
      vars:
        kup_planned: "{{ kup.reconfiguration.nodes | dict2items | selectattr('value.drain') | map(attribute='key') | list }}"
      when: kup_planned | length > 0

    # The procedure deletes a state file that conflicts with its own settings.
    - name: Check that the programs can start again
      next_start:
        programs: "{{ (['kubelet'] if kup.node.reconfiguration.kubelet else []) + (['etcd', 'control_plane'] if kup.node.reconfiguration.files else []) }}"
        except: "{{ ['checkpoint'] if kup.node.reconfiguration.checkpoints else [] }}"
      when: inventory_hostname in kup.reconfiguration.nodes

    - name: Show the plan
      debug:
        msg: "{{ kup.reconfiguration.lines + kup.drains.lines }}"
      run_once: true

    - import_tasks: ../../tasks/announce-drains.yml
      vars:
        kup_restarts_kubelet: >-
          {{ inventory_hostname in kup.reconfiguration.nodes and kup.node.reconfiguration.kubelet and not kup.node.reconfiguration.drain }}

    - when: kup.reconfiguration.has_changes
      block:
        - name: Try the settings on a copy of the cluster
          # Without a prompt, nobody would read a warning that the trial cannot run.
          cluster_settings: {state: tried, plan: "{{ kup.reconfiguration }}", required: "{{ reconfigure_confirm }}"}
          register: kup_tried_settings
          when: trial

        - name: Show the result of the trial
          debug:
            msg: "{{ kup_tried_settings.msg }}"
          run_once: true
          when: kup_tried_settings.msg is defined

        - name: Ask before changing anything
          include_tasks: ../../tasks/confirm.yml
          vars:
            kup_confirmed: "{{ reconfigure_confirm }}"
            kup_answer_with: reconfigure_confirm
            kup_question: The settings will be changed as shown above.

        - import_tasks: ../../tasks/untested-nodes.yml
          vars: {node_procedure: reconfigure, kup_may_fail: true}

        - name: Check that the control plane nodes can start pods
          pod_start: {hosts: "{{ kup.reconfiguration.nodes | list | intersect(groups.kube_control_plane) }}"}

        - import_tasks: ../../tasks/baseline.yml

        - name: Save the previous settings
          cluster_settings: {state: exported, file: "{{ backup_dir }}-{{ kup.backup_suffix }}-settings.yml"}
          register: kup_previous_settings

        - when: kup.reconfiguration.etcd
          block:
            - name: Read the members of etcd
              etcd_cluster:

            - import_tasks: ../../tasks/etcd-snapshot.yml

        - name: Take a snapshot if etcd answers
          safety_snapshot: {keep: "{{ backup_keep }}"}
          when: not kup.reconfiguration.etcd

        - name: Store the configuration of kube-proxy
          cluster_settings: {state: begun, plan: "{{ kup.reconfiguration }}"}
          when: kup.reconfiguration.proxy

- name: Change the nodes
  hosts: kube_control_plane:kube_node
  serial: 1
  become: true
  gather_facts: false
  tasks:
    - when: inventory_hostname in kup.reconfiguration.nodes and (kup.node.reconfiguration.files or kup.reconfiguration.proxy)
      block:
        - name: Check whether the restart of the kubelet needs a drain
          kubelet_restart: {drain: "{{ kup.node.reconfiguration.drain }}"}
          register: kup_restart
          when: kup.node.reconfiguration.kubelet or kup.node.reconfiguration.drain

        - import_tasks: ../../tasks/optional-drain.yml
          when: kup_restart.drain | default(false) and not kup.node.reconfiguration.drain

        - import_tasks: ../../tasks/node.yml
          vars:
            node_procedure: reconfigure
            node_steps: ../procedures/reconfigure/steps.yml
            node_drain: "{{ kup_restart.drain | default(false) and inventory_hostname not in kup.drains.blocked }}"
            kup_previous_file: "{{ kup_previous_settings.path }}"

- name: Store the settings
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    - when: kup.reconfiguration.has_changes
      block:
        - name: Store the settings in the cluster
          cluster_settings: {state: stored, plan: "{{ kup.reconfiguration }}"}
          when: kup.reconfiguration.is_whole

        - name: Show how to undo the change
          debug:
            msg: |-
              to restore the previous settings:
              kup-play reconfigure {{ kup_previous_settings.path | quote }} {{ kup_play_options }}
          run_once: true
          when: not ansible_check_mode

        - import_tasks: ../../tasks/end.yml
