# kup-play: trial.yml
# Starts the new version on a copy of the cluster, and stops the upgrade if it does not work there. The copy is isolated
# on the first control plane node, and leaves nothing behind.
- name: Try the new version
  hosts: kube_control_plane[0]
  become: true
  gather_facts: false
  tasks:
    - when: trial and upgrade_needed | default(true)
      block:
        - name: Run the trial, unless it ran during the downloads
          include_tasks: tasks/trial.yml
          when: tried.target | default('') != kube_version

        - name: Show the findings of the trial
          debug:
            msg: "{{ tried.lines | default(tried.msg, true) }}"
