# kup-play: tasks/data.yml
# Databases and storage can take much longer to recover from a drain than the checks of health wait.
- name: Wait until databases and storage have all their copies
  upgrade_guard: {conditions: data}
