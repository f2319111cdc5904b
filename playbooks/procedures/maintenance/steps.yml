# Steps on a drained node.
- name: Update the packages
  host_updates: {state: installed}
  when: maintenance_packages

- name: Run your own tasks on the drained node
  include_tasks: "{{ node_tasks_file }}"
  when: node_tasks | length > 0

- name: Check whether a reboot is required now
  host_updates: {state: ignored}
  register: updated

- name: Reboot the host
  reboot:
  when: maintenance_reboot == 'always' or maintenance_reboot == 'required' and updated.reboot_required
