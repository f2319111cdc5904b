# kup-play: procedures/maintenance/steps.yml
# Steps on a drained node.
- import_tasks: ../../tasks/host-steps.yml

- import_tasks: ../../tasks/reboot.yml
