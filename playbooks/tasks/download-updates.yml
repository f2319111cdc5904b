# kup-play: tasks/download-updates.yml
# An upgrade has changed the package sources since its plan, so it updates their lists again.
- name: Download the updates of the host
  host_updates: {state: downloaded, exclude: "{{ kup.node.work.exclude }}", update_cache: "{{ kup.plan is not none }}"}
  when: kup.node.work.is_enabled and kup.node.needs_drain and maintenance_packages
