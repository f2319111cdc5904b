# kup-play: procedures/etcd-defragment/main.yml
# Returns the unused space of etcd's databases, also after the alarm NOSPACE.
#   kup-play etcd defragment -i inventory.yml
- name: Plan the defragmentation
  hosts: kube_control_plane
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars_files: ../../vars/main.yml
  tasks:
    - import_tasks: ../../tasks/etcd-plan.yml
      vars: {etcd_work: {purpose: defragment}}

    - name: Ask before changing anything
      include_tasks: ../../tasks/confirm.yml
      vars:
        confirmed: "{{ etcd_defragment_confirm }}"
        answer_with: etcd_defragment_confirm
        question: etcd will be defragmented on {{ etcd.order | join(', then ') }}. Each member pauses meanwhile.

    - import_tasks: ../../tasks/etcd-snapshot.yml

    # The API servers do that themselves, unless etcd refuses their writes.
    - name: Discard earlier revisions
      etcd_member: {state: compacted}
      delegate_to: "{{ etcd.source }}"
      run_once: true
      when: etcd.alarms | length > 0

- name: Defragment the members
  hosts: "{{ groups['kube_control_plane'] | default([]) | map('extract', hostvars) | map(attribute='etcd.order', default=[]) | select | first | default('kube_control_plane') }}"
  serial: 1
  become: true
  gather_facts: false
  vars_files: ../../vars/main.yml
  tasks:
    - import_tasks: ../../tasks/node.yml
      vars:
        node_procedure: etcd-defragment
        node_steps: ../procedures/etcd-defragment/steps.yml
        node_version: ""
        node_gate: components
        node_drain: false
        node_has_api: "{{ etcd.is_healthy }}"

- name: Complete the defragmentation
  hosts: kube_control_plane
  become: true
  gather_facts: false
  tasks:
    - name: End the alarm
      etcd_member: {state: disarmed}
      delegate_to: "{{ etcd.source }}"
      run_once: true

    - import_tasks: ../../tasks/etcd-report.yml
