# kup-play: edits.yml
# kubeadm writes manifests, the kubelet's configuration and add-ons anew. This keeps what was edited by hand: in the
# cluster's configuration if all nodes have it, otherwise in patches on the hosts. Nothing restarts.
# It runs again before the workers, for edits that were made while the control plane nodes were upgraded.
- name: Keep the edits
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Check that the host is reachable
      ping:
      when: rollback_reasons | default([]) | length == 0

    - name: Keep the edits in the configuration and in patches
      keep_edits:
        version: "{{ kube_version }}"
        step: "{{ upgrade_step }}"
        keep: "{{ keep_edits }}"
        drop: "{{ drop_edits }}"
        patches: "{{ kubeadm_patches }}"
        ignore: "{{ precheck_ignore }}"
        package_version: "{{ kube_package_version }}"
        programs: "{{ kube_programs }}"
        folder: "{{ host_backup_dir }}"
      when: upgrade_needed | default(true) and rollback_reasons | default([]) | length == 0
