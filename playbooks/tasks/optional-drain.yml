# kup-play: tasks/optional-drain.yml
# Checks a drain that only spares Services the restart of a kubelet. A node in `kup.drains.blocked` is not drained:
# something would block its drain, or could be lost.
- name: Plan the drain
  drain_plan: {nodes: ["{{ inventory_hostname }}"], repair: true}

- name: Show the plan of the drain
  debug:
    msg: "{{ kup.drains.lines + (['The kubelet restarts without a drain.'] if kup.drains.blocked else []) }}"
  when: kup.drains.lines | length > 0
