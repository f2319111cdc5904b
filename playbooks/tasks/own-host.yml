# kup-play: tasks/own-host.yml
# kup-play never reboots its own machine. It says so last, when all other nodes have their updates.
- name: Check whether the host on which kup-play runs needs a reboot
  own_host: {boot_id: "{{ kup.node.work.own_boot_id }}"}
  when: kup.node.work.own_boot_id is not none
