# kup-play: procedures/clean/main.yml
# Removes what runs have left on the hosts. Saved states and snapshots, which a rollback needs, remain unless
# clean_backups is true. Only files that kup-play has made are deleted, and directories that are empty then.
- name: Delete saved states and snapshots
  hosts: all
  gather_facts: false
  become: true
  tags: backups
  vars:
    kup_snapshot_dirs: "{{ ['/var/backups/kup-play', restore_folder] | unique }}"
  tasks:
    - name: Find saved states and snapshots
      stored_files:
        state: listed
        states: "{{ host_backup_dir }}"
        snapshots: "{{ kup_snapshot_dirs }}"
      register: kup_stored
      when: clean_backups

    - name: Show what would be deleted
      debug:
        msg: "{{ kup_stored.files }}"
      when: kup_stored.files | default([]) | length > 0

    - name: Ask before deleting anything
      include_tasks: ../../tasks/confirm.yml
      vars:
        kup_confirmed: "{{ clean_confirm }}"
        kup_answer_with: clean_confirm
        kup_question: "The files shown above will be deleted. Upgrades cannot be rolled back without them."
        kup_files_of_all_hosts: >-
          {{ ansible_play_hosts | map('extract', hostvars) | map(attribute='kup_stored.files', default=[]) | flatten }}
      when: kup_files_of_all_hosts | length > 0

    - name: Delete the files
      stored_files:
        state: absent
        states: "{{ host_backup_dir }}"
        snapshots: "{{ kup_snapshot_dirs }}"
      when: kup_stored.files | default([]) | length > 0

- name: Clean the hosts
  hosts: all
  gather_facts: false
  vars:
    # Without the agent, which `raw` does not need.
    kup_delete_agent: >-
      u=$(id -u);
      for d in "$HOME/.cache/kup-play" /var/tmp/kup-play-$u /tmp/kup-play-$u /run/user/$u/kup-play /dev/shm/kup-play-$u;
      do [ -d "$d" ] && [ ! -h "$d" ] && [ -O "$d" ] || continue;
      rm -f "$d"/agent-* "$d"/proved-* "$d"/.new.* "$d"/probe "$d"/probe.*; rm -rf "$d"/scratch.*; rmdir "$d"; done; true
  tasks:
    - name: Delete the agent of the login user
      raw: "{{ kup_delete_agent }}"
      # The inventory's variable would override the keyword.
      vars: {ansible_become: false}

    - name: Delete root's agent
      raw: "{{ kup_delete_agent }}"
      become: true

    # A later run downloads them again. The previous binaries of an unfinished replacement are in /var/lib/kup-play.
    - name: Delete the downloaded binaries of containerd, runc and etcd
      raw: "d=/var/cache/kup-play/binaries; if [ -O $d ]; then rm -rf $d; fi"
      become: true
