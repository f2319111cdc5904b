# kup-play: maintenance.yml
- import_playbook: procedures/maintenance/main.yml
