# kup-play: upgrade-etcd.yml
- import_playbook: procedures/upgrade-etcd/main.yml
