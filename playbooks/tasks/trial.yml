# kup-play: tasks/trial.yml
# The trial of an upgrade, and of `kup-play trial`, whose options set the two variables.
- name: Start the new version on a copy of the cluster
  trial:
    manifests: "{{ kup_trial_manifests | default(omit) }}"
    # An upgrade has a task of its own for that.
    preflight: "{{ kup.only_asks }}"
    keep: "{{ kup_trial_keep | default(omit) }}"
