# Shows the plan of the upgrade and asks the user to confirm it.
- name: Show the plan
  debug:
    msg: "{{ precheck.plan }}"

- name: Ask before changing anything
  include_tasks: confirm.yml
  vars:
    confirmed: false
    answer_with: upgrade_confirm
    question: >-
      The cluster will be upgraded to {{ upgrade_path.steps | default([kube_version]) | join(', then ') }}
      {{- ', and emulate ' ~ upgrade_path.emulates ~ ' until you finish the upgrade' if upgrade_step == 'soak'
          else '' if upgrade_path.kubelets | default(true) else '. Each node is drained once, for ' ~ upgrade_path.kubelet_steps | first }}.

# The variable of a host remains when the playbook is repeated for the next minor version.
- name: Remember the confirmation
  add_host:
    name: "{{ inventory_hostname }}"
    upgrade_confirmed: true
  changed_when: false
