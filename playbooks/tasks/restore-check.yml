# kup-play: tasks/restore-check.yml
# Copies the snapshot of the rollback, of the recovery, or else `restore_snapshot`, to the control plane nodes,
# and checks that each of them can restore it.
- name: Read the etcd members
  restore_plan: {gone: "{{ kup.recovery.gone | default([]) }}"}

# A path is relative to the current directory, not to the playbook. An encrypted backup was decrypted in another one, and a
# resumed run has a new copy, so no fact must keep that path.
- vars:
    kup_named: "{{ kup.rollback.snapshot | default('etcd-snapshot.db' if kup.recovery or restore_snapshot is directory else restore_snapshot) }}"
    kup_directory: "{{ kup.member_snapshot or kup.opened_backup }}"
    kup_snapshot_file: "{{ (kup_directory ~ '/' ~ kup_named | basename if kup_directory else kup_named) | realpath }}"
  block:
    - name: Compute the snapshot's checksum
      stat:
        path: "{{ kup_snapshot_file }}"
        checksum_algorithm: sha256
      delegate_to: localhost
      become: false
      run_once: true
      register: kup_restore_file

    - name: Check the snapshot against its recorded checksum
      assert:
        that:
          - kup_restore_file.stat.exists
          - kup_noted_sum == '' or kup_noted_sum.split()[0] == kup_restore_file.stat.checksum
        fail_msg: "{{ kup_snapshot_file }} does not exist, or does not match the checksum in {{ kup_snapshot_file }}.sha256"
        quiet: true
      vars:
        kup_noted_sum: "{{ lookup('file', kup_snapshot_file ~ '.sha256', errors='ignore') or '' }}"
      run_once: true

    - name: Look for the directory for the snapshot
      stat:
        path: "{{ restore_folder }}"
      register: kup_restore_folder_before

    # A directory with other files keeps its mode.
    - name: Create the directory for the snapshot
      file:
        path: "{{ restore_folder }}"
        state: directory
        mode: "{{ omit if kup_restore_folder_before.stat.exists else '0700' }}"

    - name: Copy the snapshot
      copy:
        src: "{{ kup_snapshot_file }}"
        dest: "{{ restore_folder }}/restore.db"
        mode: "0600"

- name: Verify the copied snapshot
  etcd_snapshot:
    state: checked
    path: "{{ restore_folder }}/restore.db"
    image_tag: "{{ kup.node.rollback.components.etcd | default('') }}"
    sha256: "{{ kup_restore_file.stat.checksum }}"
    # A rollback restores the keys of its snapshot.
    keys: "{{ kup.rollback is none }}"
  register: kup_restore_checked
  when: not ansible_check_mode

- name: Check that API watchers will notice the restore
  restore_check:
    snapshots: "{{ dict(ansible_play_hosts | zip(ansible_play_hosts | map('extract', hostvars, 'kup_restore_checked'))) }}"
    revision: "{{ kup.restore.revision }}"
    far: "{{ restore_far }}"
  when: not ansible_check_mode
