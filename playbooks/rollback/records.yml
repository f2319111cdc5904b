# kup-play: rollback/records.yml
- name: Delete the records of the upgrade
  hosts: kube_control_plane[0]
  stand_ins: "{{ kup.stand_ins }}"
  become: true
  gather_facts: false
  tasks:
    # A soak stores its flags before it replaces a component.
    - name: Remove the flags of a soak from the configuration
      unused_emulation:

    - name: Delete the record of its changes
      cluster_changes: {state: forgotten, version: "{{ kup.rollback.version }}"}

    - name: Delete the record of its parts
      upgrade_part: {version: "{{ kup.rollback.version }}"}

    # A rollback must not fail for it.
    - name: Delete the Secret that an interrupted kubeadm task has left
      k8s: {state: absent, kind: Secret, namespace: kube-system, name: kup-play-mark}
      failed_when: false
      when: not ansible_check_mode
