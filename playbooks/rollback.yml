# kup-play: rollback.yml
# Rolls back a complete or interrupted upgrade to the state that backup.yml saved, and keeps what was changed since. There
# are three cases:
#   A  no selected control plane node is upgraded: restores packages
#   B  control plane nodes are upgraded, and the previous version can read the stored data: restores
#      packages, static pods, certificates, and the configuration of kubelets and cluster
#   C  etcd has to be restored too: restores the snapshot on every member
# The case is determined automatically; --check prints the steps. See docs/guides/rollback.md.
# If an upgrade over several minor versions has upgraded the kubelets once, they are rolled back first, and the playbook
# then repeats for each version of the control plane nodes.
- import_playbook: rollback/plan.yml

- import_playbook: rollback/images.yml
  when: kup.rollback.phases.packages

- import_playbook: rollback/snapshot-check.yml
  when: kup.rollback.phases.etcd

- import_playbook: rollback/packages.yml
  when: kup.rollback.phases.packages

- import_playbook: rollback/static-pods.yml
  when: kup.rollback.phases.static_pods

- import_playbook: rollback/objects.yml
  when: kup.rollback.phases.objects

- import_playbook: restore-members.yml
  when: kup.rollback.phases.etcd

# Only a real rollback brings back the API that the rest needs.
- import_playbook: rollback/records.yml
  when: kup.rollback.phases.records and (kup.rollback.api or not ansible_check_mode)

- import_playbook: rollback/cordons.yml
  when: kup.rollback.api or not ansible_check_mode

- import_playbook: verify.yml
  when: kup.rollback.api or not ansible_check_mode

# For the summary of a run that rolls back by itself.
- name: Record the result
  hosts: kube_control_plane[0]
  stand_ins: "{{ kup.stand_ins }}"
  gather_facts: false
  tasks:
    - name: Record that the rollback is complete
      set_fact:
        restored_version: "{{ kup.rollback.version }}"
      when: not ansible_check_mode and not kup.rolls_back_further

    # upgrade.yml would upgrade the cluster again.
    - name: Continue with the version before it
      meta: repeat_playbook
      when: kup.rolls_back_further and not kup.is_rolling_back and not ansible_check_mode
