# kup-play: tasks/network-plugin.yml
# The stop between two minor versions. An upgrade that nobody attends has only the precheck's warning.
- name: Stop unless the network plugin supports the version
  network_plugin:
  when: kup.is_repeated and kup.has_work
