# kup-play: clean.yml
- import_playbook: procedures/clean/main.yml
