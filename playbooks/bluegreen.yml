# kup-play: bluegreen.yml
- import_playbook: procedures/bluegreen/main.yml
