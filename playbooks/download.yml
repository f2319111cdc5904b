# kup-play: download.yml
# Downloads packages and images on all hosts before the first node is drained, so that a node is out of
# service only for its restart. If a download fails, nothing is upgraded. No host waits for another, so that the
# first control plane node can begin with the trial.
- name: Download packages and images
  hosts: kube_control_plane:kube_node
  become: true
  strategy: free
  vars_files: vars/main.yml
  tasks:
    - name: Prepare the host
      when: upgrade_needed | default(true) and (not is_soak or 'kube_control_plane' in group_names)
      block:
        - name: Renew the key of the package repository
          kube_repository_key:
          when: renew_repository_key

        - name: Switch the package repository to this minor version
          kube_repository: {version: "{{ kube_version }}", address: "{{ kube_repository }}"}
          when: kube_repository != 'keep'

        - name: Download the packages
          kube_packages:
            packages: "{{ ['kubeadm', 'kubelet', 'kubectl'] if upgrades_kubelets else ['kubeadm', 'kubectl'] }}"
            state: downloaded
          args: "{{ package_arguments }}"

        - name: Download containerd
          include_tasks: kubeadm/containerd-package.yml
          vars:
            download_only: true
          when: containerd_version | length > 0

        - name: Pull the images
          image_pull:
            images: "{{ (precheck | default({})).missing_images[inventory_hostname] | default([]) }}"
          register: pulled
          failed_when: pulled.refused | default({}) | length > 0 and not pulled.kubelet_may_pull

        - name: Show the images that are left to the kubelet
          debug:
            msg: "warning: the kubelet has to pull {{ pulled.refused | dict2items | map(attribute='key') | join(', ') }} itself"
          when: pulled.refused | default({}) | length > 0

        - name: Read kubeadm's configuration
          k8s_info:
            api_version: v1
            kind: ConfigMap
            namespace: kube-system
            name: kubeadm-config
          register: kubeadm_config

        - name: List the images of the new kubeadm
          kube_images:
            version: "{{ kube_version }}"
            package_version: "{{ kube_package_version }}"
            configuration: "{{ (kubeadm_config.resources | first | default({data: {}})).data.ClusterConfiguration | default('') }}"
          args: "{{ program_arguments }}"
          register: kube_images
          when: not ansible_check_mode

        # The versions of etcd, CoreDNS and pause are known only to kubeadm. Without the image of pause, its health check
        # fails. It names what it needs and cannot pull.
        - name: Pull the images of etcd, CoreDNS and pause
          image_pull:
            images: "{{ kube_images.images }}"
          failed_when: false
          when: not ansible_check_mode

        # With tags, it is left to trial.yml.
        - import_tasks: tasks/trial.yml
          when:
            - trial and is_followed_by_trial | default(false) and 'all' in ansible_run_tags
            - inventory_hostname == groups['kube_control_plane'][0]
          tags: [trial, upgrade-cp]

# The strategy free has no any_errors_fatal.
- name: Check the preparation
  hosts: kube_control_plane:kube_node
  gather_facts: false
  tasks:
    - name: Check that all hosts are prepared
      fail:
        msg: "nothing is upgraded, because {{ ansible_play_hosts_all | difference(ansible_play_hosts) | join(', ') }} failed"
      when: ansible_play_hosts | length < ansible_play_hosts_all | length
      run_once: true
