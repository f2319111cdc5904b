# kup-play: tasks/host-steps.yml
# The steps on a drained node's operating system.
- import_tasks: host-updates.yml

- import_tasks: host-tasks.yml
