# kup-play: tasks/reboot.yml
# The last step on a drained node's operating system.
- name: Check whether a reboot is required now
  host_updates: {state: ignored}
  register: kup_updated

- name: Reboot the host
  host_reboot: {boot_id: "{{ kup_updated.boot_id }}", required: "{{ kup_updated.reboot_required }}"}
