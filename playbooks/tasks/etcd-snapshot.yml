# restore-etcd.yml can restore it. With backup_encrypt, it stays on the host.
- name: Take a snapshot of etcd
  etcd_snapshot:
    state: "{{ 'saved' if backup_encrypt else 'copied' }}"
    dest: "{{ repair_backup }}-etcd/etcd-snapshot.db"
    keep: "{{ backup_keep }}"
  delegate_to: "{{ etcd.source }}"
  run_once: true

- name: Watch the Services until the end of the run
  watch_services:
