# kup-play: procedures/maintenance/main.yml
# Maintains the operating systems, in rolling batches: drains a node if it has something to do, runs steps.yml, and
# uncordons it. Kubernetes packages are held, so they remain as they are.
#   kup-play maintenance -i inventory.yml
- name: Plan the maintenance
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  vars:
    kup_in_order: >-
      {{ (groups['kube_control_plane'] | default([]) + (kup.drains.workers if kup.drains.nodes else ansible_play_hosts)) | unique | select('in', ansible_play_hosts) }}
    kup_planned: "{{ kup_in_order | map('extract', hostvars) | selectattr('kup_maintenance_work') | list }}"
  tasks:
    # Nothing is written before the run holds the lock, also if another person starts at the same time.
    - name: Lock the cluster until the end of the run
      lock_cluster:

    - name: Look for updates of packages
      host_updates: {state: "{{ 'listed' if maintenance_packages else 'ignored' }}"}
      register: kup_updates

    - name: Determine what the node has to do
      set_fact:
        kup_maintenance_work: >-
          {{ ['update packages' if kup_updates.available else '', 'run ' ~ node_tasks if node_tasks else '', kup_reboot] | select | join(', ') }}
      vars:
        kup_reboot: >-
          {{ 'reboot' if maintenance_reboot == 'always' or maintenance_reboot == 'required' and kup_updates.reboot_required else
             'reboot if required' if maintenance_reboot == 'required' and (kup_updates.available or node_tasks) else '' }}

    - import_tasks: ../../tasks/untested-nodes.yml
      vars: {node_procedure: maintenance, kup_may_fail: "{{ kup_maintenance_work | length > 0 }}"}

    - name: Plan the drains
      drain_plan:
        nodes: "{{ kup_planned | map(attribute='inventory_hostname') | list }}"
        serial: "{{ worker_serial }}"
        settle: "{{ precheck_settle }}"
      register: drains
      when: kup_planned | length > 0

    - name: Show the plan
      debug:
        msg: >-
          {{ ['These nodes are drained, in this order:' if kup_planned else 'No node has anything to do.']
             + kup_planned | map(attribute='inventory_hostname') | zip(kup_planned | map(attribute='kup_maintenance_work')) | map('join', ': ') | list
             + kup.drains.lines }}
      run_once: true

    - import_tasks: ../../tasks/baseline.yml

    - name: Check your applications
      include_tasks: ../../tasks/app-checks.yml
      vars: {kup_checks: "{{ app_checks }}"}
      when: app_checks | length > 0
      run_once: true

    - name: Leave time for Ctrl-C
      confirm:
        question: The maintenance will start.
        confirmed: "{{ maintenance_confirm or kup_planned | length == 0 }}"
        countdown: 10

- name: Maintain the control plane nodes
  hosts: kube_control_plane
  serial: 1
  become: true
  tasks:
    - import_tasks: batch.yml

- name: Maintain the workers
  hosts: "{{ kup.drains.workers }}"
  serial: "{{ kup.drains.serial or worker_serial }}"
  become: true
  max_fail_percentage: 0
  tasks:
    - import_tasks: batch.yml
