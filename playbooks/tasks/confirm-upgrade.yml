# kup-play: tasks/confirm-upgrade.yml
# Shows the plan of the upgrade and asks the user to confirm it.
- name: Show the plan
  debug:
    msg: "{{ kup.drains.lines }}"

- name: Ask before changing anything
  include_tasks: confirm.yml
  when: kup.has_work
  vars:
    kup_confirmed: false
    kup_answer_with: upgrade_confirm
    kup_question: >-
      The cluster will be upgraded to {{ kup.path.steps | default([kube_version]) | join(', then ') }}
      {{- ', and emulate ' ~ kup.path.emulates ~ ' until you finish the upgrade' if upgrade_step == 'soak'
          else '' if kup.upgrades_kubelets else '. Each node is drained once, for ' ~ kup.path.kubelet_steps | first }}.
      {{- ' The nodes go from containerd ' ~ kup.plan.containerd_steps | join(', ') ~ '.' if kup.plan.containerd_steps else '' }}
