# kup-play: procedures/reconfigure/steps.yml
# Steps on a node. If it does not work afterwards, it gets its previous settings, and the run ends.
#   kup_previous_file: the file with those settings
- block:
    - import_tasks: restart.yml
      vars: {kup_settings_state: applied}

    # A component can be healthy, and fail when it gets its Lease.
    - name: Check that the components hold their Leases, and that everything works that worked before
      upgrade_guard: {conditions: drain, timeout: "{{ reconfigure_timeout }}", extend_timeout: false}
      when: not kup.node.has_drain
  rescue:
    - name: Record the failure
      set_fact:
        kup_settings_failure: "{{ ansible_failed_result.msg }}"

    - import_tasks: restart.yml
      vars: {kup_settings_state: restored}

    # Files do not undo what a component has done to the cluster.
    - name: Check the cluster with the previous settings
      upgrade_guard: {conditions: components, timeout: "{{ reconfigure_timeout }}", extend_timeout: false, prometheus_url: ""}
      register: kup_taken_back
      failed_when: false

    - name: End the change of settings
      vars:
        kup_broken: "{{ kup_taken_back.reasons | default([kup_taken_back.msg | default('')]) | join('; ') }}"
      fail:
        msg: |-
          {{ inventory_hostname }} does not work with the settings, and has its previous ones again: {{ kup_settings_failure }}
          {% if kup_broken %}
          The cluster has not recovered: {{ kup_broken }}
          {% endif %}
          hint: correct the file, or undo the change on all nodes:
          kup-play reconfigure {{ kup_previous_file | quote }} {{ kup_play_options }}
