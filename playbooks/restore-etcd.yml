# kup-play: restore-etcd.yml
- import_playbook: procedures/restore-etcd/main.yml
