# kup-play: procedures/rehearse/main.yml
# Rehearses an upgrade: creates a cluster with the version, configuration and objects of a backup on other hosts, and
# upgrades it. See docs/guides/rehearsal.md.
#   kup-play rehearse.yml -i rehearsal.yml -e rehearse_backup=inventory/backups/TIME -e kube_version=1.36
# The inventory has the hosts of the rehearsal in the usual groups. A cluster that runs on them is deleted.
- name: Prepare the hosts of the rehearsal
  hosts: kube_control_plane:kube_node
  become: true
  any_errors_fatal: true
  tasks:
    - name: Check that a backup is given
      assert:
        that: (rehearse_backup ~ '/resources/cluster.json') is file
        fail_msg: "rehearse_backup must be a directory that backup.yml has written, and not encrypted"
        quiet: true
      run_once: true

    - name: Compare the cluster on these hosts with that of the backup
      backup_cluster:
        path: "{{ rehearse_backup }}"
        kubeconfig: group:kube_control_plane
      register: kup_saved_cluster

    - name: Check that the original cluster is not deleted
      assert:
        that: kup_saved_cluster.is_same != true or rehearse_replaces_original
        fail_msg: |-
          cannot rehearse on {{ ansible_play_hosts_all | join(', ') }}: the cluster of the backup runs on these hosts
          hint: use the inventory of other hosts, or set rehearse_replaces_original to true to delete the cluster
        quiet: true
      run_once: true

    - name: Ask before changing anything
      include_tasks: ../../tasks/confirm.yml
      vars:
        kup_confirmed: "{{ rehearse_confirm }}"
        kup_answer_with: rehearse_confirm
        kup_question: "Kubernetes on {{ ansible_play_hosts_all | join(', ') }} will be deleted and created again."
      run_once: true

    - name: Read the version of the cluster
      set_fact:
        kup_rehearsed_version: "{{ (lookup('file', rehearse_backup ~ '/resources/cluster.json') | from_json).version | regex_replace('^v', '') }}"

    - name: Install Kubernetes
      include_tasks: ../../tasks/package-step.yml
      vars:
        kup_packages:
          step: "{{ kup_step }}"
          names: [kubelet, kubeadm, kubectl]
          version: "{{ kup_rehearsed_version }}"
          package_version: "{{ kup_rehearsed_version }}-*"
      loop: [fetch, restore]
      loop_control: {loop_var: kup_step}

    # Without access to the cluster, kubeadm removes no etcd members one by one, which would wait for a quorum.
    - name: Delete the previous cluster
      command: kubeadm reset --force --kubeconfig /nonexistent
      args:
        removes: /etc/kubernetes/kubelet.conf

    # In 1.20 and 1.21, etcd requests storage. A kubelet that has just started may refuse it for good.
    - name: Remove etcd's request for storage
      when: kup_rehearsed_version is version('1.20', '>=') and kup_rehearsed_version is version('1.22', '<')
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
  tasks:
    - name: Add the node
      command: >-
        {{ kup_first.kup_join_command.stdout_lines | last }} --node-name {{ inventory_hostname }} {{ kup_patches | default('') }} {{ rehearse_options }}
        {{ '--control-plane --certificate-key ' ~ kup_first.kup_certificate_key.stdout_lines | last ~ ' --apiserver-advertise-address ' ~ ansible_default_ipv4.address
           if inventory_hostname in groups['kube_control_plane'] else '' }}
      vars:
        kup_first: "{{ hostvars[groups['kube_control_plane'][0]] }}"
      no_log: true

- name: Restore the objects
  hosts: kube_control_plane[0]
  become: true
  gather_facts: false
  tasks:
    # Programs with their own images would use the accounts of the original cluster, and delete its servers.
    - name: Restore the network, and everything else with a placeholder as its image
      k8s_restore:
        src: "{{ rehearse_backup }}/resources"
        exclude: "{{ rollback_objects + rehearse_system + rehearse_exclude }}"
        other_cluster: true
        placeholder_image: "{{ rehearse_image }}"
        real: "{{ rehearse_real }}"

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

- import_playbook: ../../upgrade.yml

- name: Complete the rehearsal
  hosts: kube_control_plane[0]
  gather_facts: false
  tasks:
    - name: Report the result
      debug:
        msg: "the upgrade from {{ kup_rehearsed_version }} succeeded on {{ groups['kube_control_plane'] | union(groups['kube_node']) | length }} hosts"
