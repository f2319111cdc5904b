# kup-play: procedures/rehearse/main.yml
# Rehearses an upgrade: creates a cluster with the version, settings and objects of a backup on other hosts, and upgrades it.
# See docs/guides/rehearsal.md.
#   kup-play rehearse -i rehearsal.yml -e rehearse_backup=backups/TIME --to 1.36
# The inventory has the hosts of the rehearsal in the usual groups. A cluster that runs on them is deleted.

# For a further minor version, upgrade.yml repeats this whole playbook.
- import_playbook: plan.yml
  when: not kup.is_repeated

- import_playbook: create.yml
  when: not kup.is_repeated and not ansible_check_mode

- import_playbook: ../../upgrade.yml
  vars: {upgrade_confirm: true}
  when: not ansible_check_mode

- name: Complete the rehearsal
  hosts: kube_control_plane[0]
  gather_facts: false
  tasks:
    - name: Report the result
      debug:
        msg: >-
          the rehearsal of the upgrade from {{ kup.rehearsal.version }} to {{ kup.plan.version }} succeeded on
          {{ groups['kube_control_plane'] | union(groups['kube_node'] | default([])) | length }} hosts
      when: kup.rehearsal is not none and kup.plan is not none
