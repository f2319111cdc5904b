# kup-play: procedures/maintenance/steps.yml
# Steps on a drained node.
- name: Update the packages
  host_updates: {state: installed}
  when: maintenance_packages

- name: Run your own tasks on the drained node
  include_tasks: "{{ kup.node.tasks_file }}"
  when: node_tasks | length > 0

- name: Check whether a reboot is required now
  host_updates: {state: ignored}
  register: kup_updated

- name: Reboot the host
  reboot:
  when: maintenance_reboot == 'always' or maintenance_reboot == 'required' and kup_updated.reboot_required
