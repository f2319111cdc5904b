# kup-play: procedures/etcd-remove-member/main.yml
# Removes the etcd member and the Node of a control plane host that is gone for good. No task connects to that host.
#   kup-play etcd remove-member HOST -i inventory.yml
- name: Remove the member
  hosts: kube_control_plane
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - import_tasks: ../../tasks/etcd-plan.yml
      vars: {kup_etcd_work: {purpose: remove, host: "{{ etcd_remove_host }}"}}

    - import_tasks: ../../tasks/begin.yml
      vars:
        kup_confirmed: "{{ etcd_remove_confirm }}"
        kup_lost_nodes: ["{{ kup.etcd.name }}"]
        kup_answer_with: etcd_remove_confirm
        kup_question: "{{ etcd_remove_host }} will be removed from the cluster."

    - import_tasks: ../../tasks/etcd-snapshot.yml
      when: kup.etcd.removed | length > 0

    - name: Remove the member
      etcd_member: {state: removed, ids: "{{ kup.etcd.removed }}"}
      delegate_to: "{{ kup.etcd.source }}"
      run_once: true
      when: kup.etcd.removed | length > 0

    # kubeadm gives a member the name of its node. A learner that never started has none.
    - name: Delete the Node
      k8s: {state: absent, kind: Node, name: "{{ kup.etcd.name }}"}
      run_once: true
      when: kup.etcd.name | length > 0

    # Its pods can have been on that node.
    - import_tasks: ../../tasks/dns.yml
      when: not ansible_check_mode

    - name: Show what is left to do
      debug:
        msg: "Take {{ etcd_remove_host }} out of the inventory and the load balancer."
      run_once: true
      when: not ansible_check_mode

    - import_tasks: ../../tasks/end.yml
