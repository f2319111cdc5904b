# kup-play: edits.yml
# kubeadm writes manifests, the kubelet's configuration and add-ons anew. This keeps manual edits: in the
# cluster's configuration if all nodes have it, otherwise in patches on the hosts. Nothing restarts.
# It runs again before the workers, for edits that were made while the control plane nodes were upgraded.
- import_playbook: plan.yml
  when: kup.plan is none

- name: Keep the edits
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Check that the host is reachable
      ping:
      when: not kup.is_rolling_back

    - name: Look for the backup of an earlier run
      earlier_backup: {folder: "{{ host_backup_dir }}", version: "{{ kube_version }}"}
      when: kup.has_work and kup.backup_began is none

    - name: Look for your packages
      own_packages: {step: fetch, packages: [kubeadm], version: "{{ kube_version }}"}
      register: kup_fetched
      when: kup.has_own_packages and kup.node.needs_kubeadm

    - name: Fetch your packages unless download.yml has done that
      include_tasks: tasks/package-step.yml
      vars:
        kup_packages: {step: fetch, names: [kubeadm, kubelet, kubectl], version: "{{ kube_version }}"}
      when: "'kubeadm' in kup_fetched.missing | default([])"

    - name: Keep the edits in the configuration and in patches
      keep_edits:
      when: kup.has_work and not kup.is_rolling_back
