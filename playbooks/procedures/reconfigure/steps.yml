# Steps on a node. If it does not work afterwards, it gets its previous settings, and the run ends.
- block:
    - import_tasks: restart.yml
      vars: {settings_state: applied}

    # A component can be healthy, and fail when it gets its Lease.
    - name: Check that the components hold their Leases, and that everything works that worked before
      upgrade_guard: {conditions: drain, timeout: "{{ reconfigure_timeout }}", extend_timeout: false}
      args: "{{ guard_arguments }}"
      when: not node_drain
  rescue:
    - name: Record the failure
      set_fact:
        settings_failure: "{{ ansible_failed_result.msg }}"

    - import_tasks: restart.yml
      vars: {settings_state: restored}

    - name: End the change of settings
      fail:
        msg: |-
          {{ inventory_hostname }} does not work with the settings, and has its previous ones again: {{ settings_failure }}
          hint: correct the file, or undo the change on earlier nodes: kup-play reconfigure {{ previous_settings.path | quote }} {{ kup_play_options }}
