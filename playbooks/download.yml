# kup-play: download.yml
# Downloads packages and images on all hosts before the first node is drained, so that a node is out of
# service only for its restart. If a download fails, nothing is upgraded. No host waits for another, so that the
# first control plane node can begin with the trial.
- import_playbook: plan.yml
  when: kup.plan is none

- name: Download packages and images
  hosts: kube_control_plane:kube_node
  become: true
  gather_subset: "{{ kup.gather_subset }}"
  strategy: free
  tasks:
    - name: Prepare the host
      when: kup.node.needs_kubeadm
      block:
        - name: Download the packages
          include_tasks: tasks/package-step.yml
          vars:
            kup_packages:
              step: fetch
              names: "{{ ['kubeadm', 'kubelet', 'kubectl'] if kup.upgrades_kubelets else ['kubeadm', 'kubectl'] }}"
              version: "{{ kube_version }}"

        - name: Download containerd
          include_tasks: kubeadm/containerd-package.yml
          vars:
            kup_download_only: true
          when: kup.node.needs_containerd and not kup.node.work.uses_containerd_archive

        - name: Download containerd from its archive
          containerd_archive: {state: downloaded, version: "{{ containerd_version }}"}
          when: kup.node.needs_containerd and kup.node.work.uses_containerd_archive

        - import_tasks: tasks/download-updates.yml

        - name: Pull the images
          image_pull: {images: "{{ kup.node.missing_images }}", fail: if_certain}

        - name: Read kubeadm's configuration
          k8s_info:
            api_version: v1
            kind: ConfigMap
            namespace: kube-system
            name: kubeadm-config
          register: kup_kubeadm_config

        - name: Look for kubeadm among your packages
          own_packages: {step: fetch, packages: [kubeadm], version: "{{ kube_version }}"}
          register: kup_downloaded
          when: kup.has_own_packages

        - name: List the images of the new kubeadm
          kube_images:
            configuration: "{{ (kup_kubeadm_config.resources | first | default({'data': {}})).data.ClusterConfiguration | default('') }}"
          register: kube_images
          when: not ansible_check_mode and 'kubeadm' not in kup_downloaded.missing | default([])

        # Their versions are known only to kubeadm. On a control plane node, it pulls them itself, and fails without them.
        - name: Pull the images of etcd, CoreDNS and pause
          image_pull:
            images: "{{ kup.node.images }}"
            fail: "{{ 'if_certain' if inventory_hostname in groups.kube_control_plane and not kup_is_ignored else 'never' }}"
          vars:
            kup_is_ignored: "{{ kubeadm_ignore_preflight_errors | map('lower') | intersect(['all', 'imagepull']) | length > 0 }}"
          when: kup.node.images | length > 0

        # With tags, it is left to trial.yml. Without that playbook, there is no trial.
        - name: Begin the trial
          include_tasks: tasks/trial.yml
          when:
            - trial and kup.steps.trial and kup.trial is none and 'all' in ansible_run_tags
            - kup.node.is_first_control_plane
          tags: [trial, upgrade-cp]

# The strategy free has no any_errors_fatal.
- name: Check the preparation
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    - name: Check that all hosts are prepared
      fail:
        msg: "nothing is upgraded, because {{ ansible_play_hosts_all | difference(ansible_play_hosts) | join(', ') }} failed"
      when: ansible_play_hosts | length < ansible_play_hosts_all | length
      run_once: true

    - name: Run the checks of the new kubeadm
      kubeadm_preflight: {hosts: "{{ kup.plan.hosts | intersect(ansible_play_hosts) }}"}
      when: kup.has_work
