# kup-play: upgrade-end.yml
# Ends upgrade.yml: deletes the downloads, and backs up the upgraded cluster or starts the round for the next version.
- name: Clean up
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tags: verify
  tasks:
    - import_tasks: tasks/delete-downloads.yml
      when: kup.is_upgrading and not kup.has_failures

- name: Report the outcome
  hosts: kube_control_plane[0]
  stand_ins: "{{ kup.stand_ins }}"
  gather_facts: false
  tasks:
    - import_tasks: tasks/rollback-outcome.yml
      tags: always

    - name: Record the nodes that are left for a later run
      upgrade_part:
        version: "{{ kup.plan.version }}"
        left: "{{ kup.plan.left }}"
        absent: "{{ kup.drains.absent }}"
        upgraded: "{{ kup.has_work }}"
      become: true
      when: kup.plan is not none and kup.is_last_round
      tags: verify

    # The pods have moved since the first backup, so a recovery from that one would restart them all.
    - name: Back up the upgraded cluster
      final_backup:
        path: "{{ backup_dir }}"
        paths: ["{{ host_backup_dir }}", "{{ kubeadm_patches }}"]
        encrypt: "{{ backup_encrypt }}"
      become: true
      when: kup.is_upgrading and kup.backup_began is not none and kup.is_last_round
      tags: verify

    # Upgrades over several minor versions take one at a time, each with its own backup and checks.
    - name: Run this playbook again
      meta: repeat_playbook
      when: not kup.is_last_round and kup.tags.completes_round and not ansible_check_mode
      tags: always

- name: Check the host on which kup-play runs
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tags: verify
  tasks:
    - import_tasks: tasks/own-host.yml
