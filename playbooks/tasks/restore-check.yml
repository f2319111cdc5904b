# Copies `restore_snapshot` to the control plane nodes, and checks that each of them can restore it.
- name: Read the etcd members
  restore_plan:
  register: restore_plan

- name: Compute the snapshot's checksum
  stat:
    path: "{{ snapshot_file }}"
    checksum_algorithm: sha256
  delegate_to: localhost
  become: false
  run_once: true
  register: restore_file

- name: Check the snapshot against its recorded checksum
  assert:
    that:
      - restore_file.stat.exists
      - noted_sum == '' or noted_sum.split()[0] == restore_file.stat.checksum
    fail_msg: "{{ snapshot_file }} does not exist, or does not match the checksum in {{ snapshot_file }}.sha256"
    quiet: true
  vars:
    noted_sum: "{{ lookup('file', snapshot_file ~ '.sha256', errors='ignore') or '' }}"
  run_once: true

- name: Look for the directory for the snapshot
  stat:
    path: "{{ restore_folder }}"
  register: restore_folder_before

# A directory with other files keeps its mode.
- name: Create the directory for the snapshot
  file:
    path: "{{ restore_folder }}"
    state: directory
    mode: "{{ omit if restore_folder_before.stat.exists else '0700' }}"

- name: Copy the snapshot
  copy:
    src: "{{ snapshot_file }}"
    dest: "{{ restore_folder }}/restore.db"
    mode: "0600"

- name: Verify the copied snapshot
  etcd_snapshot:
    state: checked
    path: "{{ restore_folder }}/restore.db"
    image_tag: "{{ restore_etcd_tag | default('') }}"
    sha256: "{{ restore_file.stat.checksum }}"
  register: restore_checked
  when: not ansible_check_mode

- name: Check that API watchers will notice the restore
  restore_check:
    snapshots: "{{ dict(ansible_play_hosts | zip(ansible_play_hosts | map('extract', hostvars, 'restore_checked'))) }}"
    revision: "{{ restore_plan.revision }}"
    far: "{{ restore_far }}"
  when: not ansible_check_mode
