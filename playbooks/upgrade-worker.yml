# Again, for edits that were made while the control planes were upgraded.
- import_playbook: edits.yml

# A kubelet that skips this version gets its configuration nevertheless.
- name: Prepare the workers for a later version
  hosts: kube_node:!kube_control_plane
  become: true
  max_fail_percentage: 0
  tasks:
    - name: Upgrade the kubelet's configuration
      import_tasks: tasks/kubelet-configuration.yml
      when: not upgrades_kubelets

# Upgrades the workers in rolling batches, in the order of the precheck.
- name: Upgrade the workers
  hosts: >-
    {{ hostvars[groups['kube_control_plane'] | default([]) | first | default('')].precheck.workers
       | default('kube_node:!kube_control_plane', true) }}
  serial: "{{ worker_serial | default([1, '25%']) }}"
  become: true
  max_fail_percentage: 0
  tasks:
    - name: Upgrade the worker
      when: upgrades_kubelets
      block:
        - name: Run the upgrade
          import_tasks: tasks/upgrade-worker.yml

        - name: Record the success
          set_fact:
            upgraded_part: "worker {{ kube_version }}"
      always:
        - name: Run your own tasks after a failure
          import_tasks: tasks/hook.yml
          vars:
            moment: on_failure
          when: upgraded_part | default('') != 'worker ' ~ kube_version
