# kup-play: procedures/maintenance/main.yml
# Maintains the operating systems, in rolling batches: drains a node if it has something to do, runs steps.yml, and
# uncordons it. The packages of Kubernetes remain as they are.
#   kup-play maintenance -i inventory.yml
- name: Plan the maintenance
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  vars:
    kup_in_order: >-
      {{ (groups['kube_control_plane'] | default([]) + (kup.drains.workers if kup.drains.nodes else ansible_play_hosts)) | unique | select('in', ansible_play_hosts) }}
    kup_planned: "{{ kup_in_order | select('in', kup.host_work | dict2items | selectattr('value.is_needed') | map(attribute='key') | list) | list }}"
  tasks:
    # Nothing is written before the run holds the lock, also if another person starts at the same time.
    - name: Lock the cluster until the end of the run
      lock_cluster:

    - name: Look for updates of packages
      host_work:

    - import_tasks: ../../tasks/untested-nodes.yml
      vars: {node_procedure: maintenance, kup_may_fail: "{{ kup.node.work.is_needed }}"}

    - name: Plan the drains
      drain_plan:
        nodes: "{{ kup_planned }}"
        serial: "{{ worker_serial }}"
        pools: "{{ worker_pools }}"
        canary: "{{ worker_canary or omit }}"
        settle: "{{ precheck_settle }}"
      register: drains
      when: kup_planned | length > 0

    - name: Show the plan
      debug:
        msg: >-
          {{ ['These nodes are drained, in this order:' if kup_planned else 'No node has anything to do.']
             + kup_planned | zip(kup_planned | map('extract', kup.host_work, 'summary')) | map('join', ': ') | list
             + kup.drains.lines }}
      run_once: true

    - import_tasks: ../../tasks/baseline.yml

    - name: Check your applications
      include_tasks: ../../tasks/app-checks.yml
      vars: {kup_checks: "{{ app_checks }}"}
      when: app_checks | length > 0
      run_once: true

    - name: Ask before changing anything
      confirm:
        question: "The maintenance{{ ' of cluster ' ~ kup_play_cluster if kup_play_cluster else '' }} will start, as shown above."
        confirmed: "{{ maintenance_confirm or kup_planned | length == 0 }}"
        variable: maintenance_confirm
        # Without a terminal, a run starts only if the user has named its cluster.
        optional: "{{ not kup_play_from_kubeconfig | default(false) }}"

    - name: Check that the nodes can start pods
      pod_start: {hosts: "{{ kup_planned }}", addons: true}
      when: kup_planned | length > 0

    - import_tasks: ../../tasks/download-updates.yml
      any_errors_fatal: true

- name: Maintain the control plane nodes
  hosts: kube_control_plane
  serial: 1
  become: true
  gather_subset: "{{ kup.gather_subset }}"
  tasks:
    - import_tasks: batch.yml

- name: Maintain the workers
  hosts: "{{ kup.drains.workers }}"
  serial: "{{ kup.drains.serial or worker_serial }}"
  become: true
  gather_subset: "{{ kup.gather_subset }}"
  max_fail_percentage: 0
  tasks:
    - import_tasks: batch.yml

- name: Check the host on which kup-play runs
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    - import_tasks: ../../tasks/own-host.yml
