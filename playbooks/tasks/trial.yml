# kup-play: tasks/trial.yml
# The trial of an upgrade, and of `kup-play trial`, whose options set the two variables.
- name: Start the new version on a copy of the cluster
  trial:
    manifests: "{{ kup_trial_manifests | default(omit) }}"
    keep: "{{ kup_trial_keep | default(omit) }}"
