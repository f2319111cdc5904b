# kup-play: tasks/network-plugin.yml
# The stop between two minor versions. The precheck judges the plugin for the first one.
- name: Stop unless the network plugin supports the version
  network_plugin:
  when: kup.is_repeated and kup.has_work
