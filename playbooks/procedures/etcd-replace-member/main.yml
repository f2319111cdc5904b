# kup-play: procedures/etcd-replace-member/main.yml
# Gives a control plane node a new member of etcd, with the data of the others.
#   kup-play etcd replace-member HOST -i inventory.yml
- name: Plan the replacement
  hosts: kube_control_plane
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars_files: ../../vars/main.yml
  tasks:
    - import_tasks: ../../tasks/etcd-plan.yml
      vars: {etcd_work: {purpose: replace, host: "{{ etcd_replace_host }}"}}

    - name: Check that the host can join
      control_plane_join: {state: checked}
      args: "{{ join_arguments }}"
      register: joining
      when: etcd.joins

    - name: Ask before changing anything
      include_tasks: ../../tasks/confirm.yml
      vars:
        confirmed: "{{ etcd_replace_confirm }}"
        answer_with: etcd_replace_confirm
        question: The member of {{ etcd_replace_host }} will be replaced.

    - import_tasks: ../../tasks/etcd-snapshot.yml

    # kubeadm writes the new node's manifests from the configuration, which has to have the edits of the others.
    - name: Keep the edits in the configuration
      keep_edits: {version: "{{ joining.version }}", keep: "{{ keep_edits }}", patches: "{{ kubeadm_patches }}", ignore: "{{ precheck_ignore }}"}
      when: etcd.joins

- name: Replace the member
  hosts: kube_control_plane
  serial: 1
  become: true
  gather_facts: false
  vars_files: ../../vars/main.yml
  tasks:
    - meta: end_host
      when: inventory_hostname != etcd_replace_host

    # The gate would wait for this member, so the steps check the others themselves.
    - import_tasks: ../../tasks/node.yml
      vars:
        node_procedure: etcd-replace-member
        node_steps: ../procedures/etcd-replace-member/steps.yml
        node_version: ""
        node_has_api: false

- name: Verify the replacement
  hosts: kube_control_plane
  become: true
  gather_facts: false
  tasks:
    - name: Wait until the control plane pods are Ready
      k8s_info: {kind: Pod, namespace: kube-system, name: "{{ item }}-{{ inventory_hostname }}", wait: true, wait_timeout: "{{ ready_timeout }}"}
      loop: [etcd, kube-apiserver, kube-controller-manager, kube-scheduler]
      when: inventory_hostname == etcd_replace_host and not ansible_check_mode

    - name: Wait until the node is Ready
      node_ready: {timeout: "{{ ready_timeout }}"}
      when: inventory_hostname == etcd_replace_host

    - import_tasks: ../../tasks/etcd-report.yml
