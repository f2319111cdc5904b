# kup-play: rehearse.yml
- import_playbook: procedures/rehearse/main.yml
