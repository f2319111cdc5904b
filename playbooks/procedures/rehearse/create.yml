# kup-play: procedures/rehearse/create.yml
# Deletes Kubernetes on the hosts of a rehearsal, and creates the cluster of its plan.
- name: Prepare the hosts of the rehearsal
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars:
    kup_version: "{{ kup.rehearsal.version }}"
    kup_packages:
      step: "{{ kup_step }}"
      names: [kubelet, kubeadm, kubectl]
      version: "{{ kup_version }}"
      package_version: "{{ kup_version }}-*"
  tasks:
    - name: Read the addresses of the hosts
      setup: {gather_subset: network}

    - name: Download Kubernetes
      include_tasks: ../../tasks/package-step.yml
      vars: {kup_step: fetch}

    - name: Look for a member of etcd
      stat: {path: /etc/kubernetes/manifests/etcd.yaml}
      register: kup_member

    # Workers go first: after an interruption, only a control plane node could tell what their cluster runs. Without access to the
    # cluster, kubeadm removes no etcd members one by one, which would wait for a quorum.
    - name: Delete the previous cluster
      command: &reset
        cmd: kubeadm reset --force --kubeconfig /nonexistent
        removes: /etc/kubernetes/kubelet.conf
      when: inventory_hostname not in groups['kube_control_plane']

    - name: Delete the previous control plane
      command: *reset

    # kubeadm has deleted the directory of that member, which can be another one.
    - name: Delete older data of etcd
      file: {path: /var/lib/etcd/member, state: absent}
      when: kup_member.stat.exists

    - name: Delete the patches of earlier upgrades
      command:
        argv: [find, "{{ kubeadm_patches }}", -name, "*~kup-play+*", -delete]
        removes: "{{ kubeadm_patches }}"

    - name: Install Kubernetes
      include_tasks: ../../tasks/package-step.yml
      vars: {kup_step: restore}

    - name: Write the files that the flags of the original name
      rehearsal_setup: {state: prepared, path: "{{ kup.opened_backup }}"}
      run_once: true

    # In 1.20 and 1.21, etcd requests storage. A kubelet that has just started may refuse it for good.
    - name: Remove etcd's request for storage
      when: kup_version is version('1.20', '>=') and kup_version is version('1.22', '<')
      block:
        - name: Create the directory of kubeadm's patches
          file:
            path: /etc/kubernetes/patches
            state: directory

        - name: Write the patch
          copy:
            dest: /etc/kubernetes/patches/etcd.yaml
            content: "spec: {containers: [{name: etcd, resources: {requests: {ephemeral-storage: null}}}]}"

        - name: Let kubeadm use it
          set_fact:
            kup_patches: --experimental-patches=/etc/kubernetes/patches

- name: Create the cluster
  hosts: kube_control_plane[0]
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Write the configuration
      template:
        src: rehearsal.yaml.j2
        dest: /root/kup-play-rehearsal.yaml
        mode: "0600"

    - name: Create the first control plane node
      command: "kubeadm init --config /root/kup-play-rehearsal.yaml --skip-token-print {{ kup_patches | default('') }} {{ rehearse_options }} {{ rehearse_init_options }}"

    - name: Create the credentials for the other nodes
      command: kubeadm token create --print-join-command
      register: kup_join_command
      no_log: true

    - name: Share the certificates with the other control plane nodes
      command: kubeadm init phase upload-certs --upload-certs
      register: kup_certificate_key
      no_log: true
      when: groups['kube_control_plane'] | length > 1

- name: Add the other nodes
  hosts: kube_control_plane:kube_node:!kube_control_plane[0]
  serial: 1
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Add the node
      command: >-
        {{ kup_first.kup_join_command.stdout_lines | last }} --node-name {{ inventory_hostname }} {{ kup_patches | default('') }} {{ rehearse_options }}
        {{ '--control-plane --certificate-key ' ~ kup_first.kup_certificate_key.stdout_lines | last ~ ' --apiserver-advertise-address ' ~ ansible_facts.default_ipv4.address
           if inventory_hostname in groups['kube_control_plane'] else '' }}
      vars:
        kup_first: "{{ hostvars[groups['kube_control_plane'][0]] }}"
      no_log: true

- name: Apply the edits of the original
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Lock the cluster until the end of the run
      lock_cluster:

    - name: Delete the saved states of the previous cluster
      stored_files: {state: absent, states: "{{ host_backup_dir }}"}

    - name: Label the nodes
      rehearsal_setup: {state: labelled, path: "{{ kup.opened_backup }}"}
      run_once: true

    - name: Edit the manifests and the settings of the kubelet
      rehearsal_setup: {state: edited, path: "{{ kup.opened_backup }}", address: "{{ ansible_facts.default_ipv4.address }}"}
      register: kup_edited

    - name: Restart the kubelet with its edits
      when: kup_edited is changed
      block:
        # The kubelet does not start if they are of another policy.
        - name: Delete the checkpoints of the kubelet
          file: {path: "/var/lib/kubelet/{{ item }}_manager_state", state: absent}
          loop: [cpu, memory]

        - name: Restart the kubelet
          systemd: {name: kubelet, state: restarted}

    - name: Wait for the control plane
      rehearsal_setup: {state: restarted, path: "{{ kup.opened_backup }}"}
      when: inventory_hostname in groups['kube_control_plane']

- name: Restore the objects
  hosts: kube_control_plane[0]
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    # Programs with their own images would use the accounts of the original cluster, and delete its servers.
    - name: Restore the network, and everything else with a placeholder as its image
      k8s_restore:
        src: "{{ kup.opened_backup }}/resources"
        exclude: "{{ rollback_objects + rehearse_system + rehearse_exclude }}"
        other_cluster: true
        placeholder_image: "{{ rehearse_image }}"
        real: "{{ rehearse_real }}"
        nodes: "{{ kup.rehearsal.nodes }}"

    - name: Restore CoreDNS and kube-proxy with their edits
      k8s_restore:
        src: "{{ kup.opened_backup }}/resources"
        include: "{{ kup.rehearsal.addons }}"
        exclude: "{{ rehearse_exclude }}"
        other_cluster: true
        replace: true
      when: kup.rehearsal.addons | length > 0

    - name: Wait for the network
      block:
        - name: Wait until all nodes are Ready
          k8s_info:
            kind: Node
            wait: true
            wait_timeout: "{{ ready_timeout }}"
      rescue:
        - name: Report the nodes without a network
          fail:
            msg: |-
              cannot rehearse the upgrade: {{ ansible_failed_result.msg | default('the nodes are not Ready') }}
              hint: if the pod network is not one that kup-play knows, name its workloads in rehearse_real

    # The checks of the upgrade report pods that never run, because a volume is missing for example.
    - name: Wait until the applications run
      k8s_health:
      register: kup_rehearsed_health
      until: kup_rehearsed_health.unhealthy | default([]) | length == 0
      retries: 12
      delay: 5
      failed_when: false
