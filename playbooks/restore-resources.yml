# kup-play: restore-resources.yml
- import_playbook: procedures/restore-resources/main.yml
