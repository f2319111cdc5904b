# kup-play: procedures/etcd-replace-member/main.yml
# Gives a control plane node a new etcd member, with the data of the others.
#   kup-play etcd replace-member HOST -i inventory.yml
- name: Plan the replacement
  hosts: kube_control_plane
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - import_tasks: ../../tasks/etcd-plan.yml
      vars: {kup_etcd_work: {purpose: replace, host: "{{ etcd_replace_host }}"}}

    - name: Check that the host can join
      control_plane_join: {state: checked, source: "{{ kup.etcd.source }}", peer_url: "{{ kup.etcd.peer_url }}"}
      register: kup_joining
      when: kup.etcd.joins

    - import_tasks: ../../tasks/begin.yml
      vars:
        kup_confirmed: "{{ etcd_replace_confirm }}"
        kup_answer_with: etcd_replace_confirm
        kup_question: The member of {{ etcd_replace_host }} will be replaced.

    - import_tasks: ../../tasks/etcd-snapshot.yml

    # kubeadm writes the new node's manifests from the configuration, which has to have the edits of the others.
    - name: Keep the edits in the configuration
      keep_edits: {version: "{{ kup_joining.version }}", package_version: null, step: whole, drop: []}
      when: kup.etcd.joins

- name: Replace the member
  hosts: kube_control_plane
  serial: 1
  become: true
  gather_facts: false
  tasks:
    - meta: end_host
      when: inventory_hostname != etcd_replace_host

    # The gate would wait for this member, so the steps check the others themselves.
    - import_tasks: ../../tasks/node.yml
      vars:
        node_procedure: etcd-replace-member
        node_steps: ../procedures/etcd-replace-member/steps.yml
        node_has_api: false

# They can have objects of the cluster that was discarded, and wait for changes after its revision.
- name: Restart what watches the API
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    - when: kup.etcd.ends_split | default(false)
      block:
        - import_tasks: ../../tasks/restart-kubelet.yml

        - name: Find the pods of kube-proxy and CoreDNS
          k8s_info: {kind: Pod, namespace: kube-system, label_selectors: ["k8s-app in (kube-proxy, kube-dns)"]}
          register: kup_watchers
          run_once: true

        - name: Replace these pods
          k8s: {state: absent, kind: Pod, namespace: kube-system, name: "{{ item }}"}
          loop: "{{ kup_watchers.resources | default([]) | map(attribute='metadata.name') | list }}"
          run_once: true

        - import_tasks: ../../tasks/dns.yml

        - name: Show what is left to do
          debug:
            msg: "warning: restart your other workloads that watch the API, such as operators and the network plugin"
          run_once: true

- name: Verify the replacement
  hosts: kube_control_plane
  become: true
  gather_facts: false
  tasks:
    - import_tasks: ../../tasks/node-name.yml

    - name: Wait until the control plane pods are Ready
      control_plane_ready: {node: "{{ kup.node.name }}", timeout: "{{ ready_timeout }}"}
      when: inventory_hostname == etcd_replace_host

    - name: Wait until the node is Ready
      node_ready:
      when: inventory_hostname == etcd_replace_host

    - import_tasks: ../../tasks/etcd-report.yml

    - import_tasks: ../../tasks/end.yml
