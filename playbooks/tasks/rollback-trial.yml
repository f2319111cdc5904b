# kup-play: tasks/rollback-trial.yml
# A rollback tries only the hosts whose settings were changed since the upgrade. `kup-play rollback --trial` tries everything.
- name: Start the previous version with today's settings
  rollback_trial: {plan: "{{ kup.rollback }}", complete: "{{ kup.only_asks }}"}
  register: kup_tried

- name: Show the findings of the trial
  debug:
    msg: "{{ kup_tried.lines }}"
  when: kup_tried.lines | default([]) | length > 0
  run_once: true
