# kup-play: procedures/etcd-defragment/main.yml
# Returns the unused space of etcd's databases, also after the alarm NOSPACE.
#   kup-play etcd defragment -i inventory.yml
- name: Plan the defragmentation
  hosts: kube_control_plane
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - import_tasks: ../../tasks/etcd-plan.yml
      vars: {kup_etcd_work: {purpose: defragment}}

    - import_tasks: ../../tasks/begin.yml
      vars:
        kup_confirmed: "{{ etcd_defragment_confirm }}"
        kup_answer_with: etcd_defragment_confirm
        kup_question: etcd will be defragmented on {{ kup.etcd.order | join(', then ') }}. Each member pauses meanwhile.

    - import_tasks: ../../tasks/etcd-snapshot.yml

    # The API servers do that themselves, unless etcd refuses their writes.
    - name: Discard earlier revisions
      etcd_member: {state: compacted}
      delegate_to: "{{ kup.etcd.source }}"
      run_once: true
      when: kup.etcd.alarms | length > 0

- name: Defragment the members
  hosts: "{{ kup.etcd.order | default('kube_control_plane') }}"
  serial: 1
  become: true
  gather_facts: false
  tasks:
    - import_tasks: ../../tasks/node.yml
      vars:
        node_procedure: etcd-defragment
        node_steps: ../procedures/etcd-defragment/steps.yml
        node_gate: components
        node_drain: false
        node_has_api: "{{ kup.etcd.is_healthy }}"

- name: Complete the defragmentation
  hosts: kube_control_plane
  become: true
  gather_facts: false
  tasks:
    - name: End the alarm
      etcd_member: {state: disarmed}
      delegate_to: "{{ kup.etcd.source }}"
      run_once: true

    - import_tasks: ../../tasks/etcd-report.yml

    - import_tasks: ../../tasks/end.yml
