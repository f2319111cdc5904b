# kup-play: tasks/etcd-snapshot.yml
# `kup-play etcd restore` can restore it. With backup_encrypt, it stays on the host.
- name: Take a snapshot of etcd
  etcd_snapshot:
    state: "{{ 'saved' if backup_encrypt else 'copied' }}"
    dest: "{{ backup_dir }}-{{ kup.backup_suffix }}-etcd/etcd-snapshot.db"
    keep: "{{ backup_keep }}"
  delegate_to: "{{ kup.etcd.source }}"
  run_once: true
