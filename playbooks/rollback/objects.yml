# kup-play: rollback/objects.yml
- name: Restore the cluster configuration
  hosts: kube_control_plane[0]
  stand_ins: "{{ kup.stand_ins }}"
  become: true
  gather_facts: false
  vars:
    kup_dns_objects: "{{ rollback_objects | select('search', 'coredns$') | list }}"
    # Upgrades create them for new certificates, which can stay: in the kubeconfig of this run, or on a node that has joined.
    kup_needed_bindings:
      - _cluster/clusterrolebindings.rbac.authorization.k8s.io/kubeadm:cluster-admins
      - _cluster/clusterrolebindings.rbac.authorization.k8s.io/kubeadm:apiserver-kubelet-client
  tasks:
    - name: Restore the objects that the upgrade changed
      import_tasks: ../tasks/rollback-objects.yml
      vars:
        kup_patterns: "{{ rollback_objects }}"
        kup_left_out: "{{ kup_needed_bindings + kup_dns_objects }}"

    - name: Restore the labels and annotations that kubeadm has removed from nodes
      cluster_changes: {state: relabelled, version: "{{ kup.rollback.version }}"}

    - name: Replace kube-proxy in the batches of the workers
      proxy_waves: {hosts: "{{ kup.drains.workers }}", serial: "{{ kup.drains.serial }}", rollback: true}

    # Every living node has to run the previous version before the rollback counts as complete.
    - name: Wait until every node runs the restored kube-proxy
      proxy_rollout:

    # A node without its kube-proxy would send lookups to pods that have ended.
    - name: Restore CoreDNS
      import_tasks: ../tasks/rollback-objects.yml
      vars: {kup_patterns: "{{ kup_dns_objects }}", kup_left_out: []}

    - import_tasks: ../tasks/dns.yml
      when: not ansible_check_mode
