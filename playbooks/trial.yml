# kup-play: trial.yml
# Starts the new version on a copy of the cluster, and stops the upgrade if it does not work there. The copy is isolated
# on the first control plane node, and leaves nothing behind.
- name: Try the new version
  hosts: kube_control_plane[0]
  become: true
  gather_facts: false
  tasks:
    - when: trial and kup.has_work
      block:
        # Unless it ran during the downloads.
        - import_tasks: tasks/trial.yml
          when: kup.trial is none

        - name: Show the findings of the trial
          debug:
            msg: "{{ kup.trial or 'the trial downloads images, which check mode does not' }}"
