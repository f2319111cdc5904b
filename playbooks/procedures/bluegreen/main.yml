# kup-play: procedures/bluegreen/main.yml
# Copies the applications of one cluster (blue) to another one (green), usually with a newer version, checks them there, and
# switches the traffic and the CronJobs. Blue keeps running. See docs/guides/blue-green.md.
#   kup-play bluegreen -i inventory.yml -e bluegreen_switch=switch.yml [--back]
# The inventory has the hosts of the clusters in the groups `blue` and `green`, control plane nodes first.
- name: Check the settings of the switch
  hosts: "{{ bluegreen_from }}[0]:{{ bluegreen_to }}[0]"
  gather_facts: false
  any_errors_fatal: true
  vars: &clusters
    required_groups: ["{{ bluegreen_from }}", "{{ bluegreen_to }}"]
    kup_green: "group:{{ bluegreen_to }}"
    kup_first_hosts: ["{{ groups[bluegreen_from][0] }}", "{{ groups[bluegreen_to][0] }}"]
    kup_next_to_playbook: "{{ [kup_play_dir, bluegreen_switch] | path_join }}"
    kup_switch_file: "{{ kup_next_to_playbook if kup_next_to_playbook is file else bluegreen_switch | realpath }}"
    kup_by_choice: >-
      {{ ([] if bluegreen_secrets | bool else ['*/secrets/*'])
         + ([] if bluegreen_volumes | bool else ['*/persistentvolumeclaims/*', '_cluster/persistentvolumes/*']) }}
    kup_transfer:
      from: "{{ bluegreen_from }}"
      to: "{{ bluegreen_to }}"
      src: "{{ bluegreen_dir }}/{{ bluegreen_from }}"
      include: "{{ bluegreen_include }}"
      exclude: "{{ kup_by_choice + bluegreen_exclude }}"
      unless_named: "{{ bluegreen_system }}"
      accept: "{{ bluegreen_accept }}"
  tasks:
    - name: Check that the file for the switch exists
      assert:
        that: bluegreen_switch | length == 0 or kup_switch_file is file
        fail_msg: |-
          cannot read {{ bluegreen_switch }}: the file does not exist
          hint: set bluegreen_switch to the path of a file of tasks
        quiet: true
      run_once: true
      tags: switch-back

    - name: Check that both clusters are selected
      assert:
        that: kup_first_hosts is subset(ansible_play_hosts_all)
        fail_msg: |-
          cannot switch: --limit leaves out {{ kup_first_hosts | difference(ansible_play_hosts_all) | join(', ') }}
          hint: run the command without --limit
        quiet: true
      run_once: true

- name: Copy the applications
  hosts: "{{ bluegreen_from }}[0]"
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars: *clusters
  tasks:
    - name: Read the version of the new cluster
      k8s_cluster_info:
        kubeconfig: "{{ kup_green }}"
      register: kup_green_cluster

    - name: Export the objects of the old cluster
      k8s_export:
        dest: "{{ kup_transfer.src }}"
        secrets: "{{ bluegreen_secrets }}"
        kubeconfig: "group:{{ bluegreen_from }}"
      check_mode: false
      changed_when: false

    - name: Convert what the new version no longer serves
      k8s_convert:
        path: "{{ kup_transfer.src }}"
        version: "{{ kup_green_cluster.version.server.kubernetes.gitVersion }}"
        include: "{{ kup_transfer.include }}"
        exclude: "{{ kup_transfer.exclude }}"
        unless_named: "{{ kup_transfer.unless_named }}"
      register: kup_converted
      check_mode: false

    - name: Check that everything could be converted
      assert:
        that: kup_converted.left | length == 0
        fail_msg: "change these objects in {{ kup_transfer.src }}, or leave them out with bluegreen_exclude: {{ kup_converted.left | join('; ') }}"
        quiet: true

    - name: Compare the clusters
      k8s_restore: &copy
        src: "{{ kup_transfer.src }}"
        include: "{{ kup_transfer.include }}"
        exclude: "{{ kup_transfer.exclude }}"
        unless_named: "{{ kup_transfer.unless_named }}"
        other_cluster: true
        suspend_cron_jobs: true
        kubeconfig: "{{ kup_green }}"
      check_mode: true
      changed_when: false
      register: kup_missing

    - name: Find what the new cluster will lack
      bluegreen_plan:
        transfer: "{{ kup_transfer }}"
        changes: "{{ kup_missing.restored | length }}"
        overwritten: "{{ kup_missing.overwritten }}"
        switches: "{{ bluegreen_switch | length > 0 }}"

    - name: Show the plan
      debug:
        msg: "{{ kup.switch.lines }}"

    - name: Ask before changing anything
      include_tasks: ../../tasks/confirm.yml
      vars:
        kup_confirmed: "{{ bluegreen_confirm }}"
        kup_answer_with: bluegreen_confirm
        kup_question: "{{ kup.switch.question }}"
      when: kup.switch.question is not none

    - name: Apply the objects in the order of their dependencies
      k8s_restore: *copy

    - name: Wait until the same works in the new cluster
      bluegreen_readiness: {transfer: "{{ kup_transfer }}"}

    - name: Test the nodes of the new cluster
      bluegreen_nodes: {transfer: "{{ kup_transfer }}"}

    - name: Compare the clusters object by object
      k8s_restore: *copy
      check_mode: true
      changed_when: false
      register: kup_differences

    - name: Check that no object differs
      assert:
        that: kup_differences.restored | length == 0
        fail_msg: "these objects differ from those in {{ bluegreen_from }}: {{ kup_differences.restored | join(', ') }}"
        quiet: true
      when: not ansible_check_mode

    - name: Check the applications in the new cluster
      include_tasks: ../../tasks/app-checks.yml
      vars:
        kup_checks: "{{ bluegreen_checks }}"

# The old cluster's host switches the traffic back if the new one's, or one that a check runs on, is lost.
- name: Switch the traffic
  hosts: "{{ bluegreen_to }}[0]:{{ bluegreen_from }}[0]"
  become: true
  gather_facts: false
  vars:
    <<: *clusters
    kup_new_host: "{{ groups[bluegreen_to][0] }}"
    kup_switches: "{{ bluegreen_switch | length > 0 and inventory_hostname == kup_new_host }}"
    # After an earlier switch, the old cluster can be outdated or scaled down.
    kup_may_switch_back: "{{ kup.switch is none or not kup.switch.is_repeated }}"
  tasks:
    - name: Say that the traffic has to be switched by hand
      debug:
        msg: >-
          the applications run in both clusters, and the CronJobs where they did; set bluegreen_switch to a file of tasks that
          switches the traffic
      when: bluegreen_switch | length == 0 and inventory_hostname == kup_new_host

    # A check that cannot succeed would switch the traffic there and back.
    - name: Check the applications before the switch
      include_tasks: ../../tasks/app-checks.yml
      vars:
        kup_checks: "{{ app_checks }}"
      when: kup_switches

    - name: Switch to the new cluster, and back if the applications fail
      when: kup_switches
      block:
        - name: Remember that the traffic is being switched
          set_fact:
            kup_traffic_unchecked: "{{ kup_may_switch_back }}"

        - name: Switch the traffic to the new cluster
          include_tasks: switch.yml
          vars: {kup_active: "{{ bluegreen_to }}", kup_may_fail: "{{ kup.switch is none }}"}

        - name: Watch the applications
          include_tasks: ../../tasks/app-checks.yml
          vars:
            kup_checks: "{{ app_checks }}"
          loop: "{{ range(0, [bluegreen_watch | int, 1] | max, 10) | list if app_checks else [] }}"
          loop_control:
            loop_var: bluegreen_second
            pause: "{{ 0 if ansible_check_mode else 10 }}"

        - name: Remember that the applications work
          set_fact:
            kup_traffic_unchecked: false
      rescue:
        - name: Switch the traffic back
          include_tasks: switch.yml
          vars: {kup_active: "{{ bluegreen_from }}", kup_may_fail: true}

        - name: Remember that the traffic was switched back
          set_fact:
            kup_traffic_unchecked: false

        - name: Report the failure
          fail:
            msg: "the traffic was switched back: {{ ansible_failed_result.msg | default('a check failed') }}"
      rescued_when: kup_may_switch_back

    - name: Hand over the CronJobs whose Jobs were still running
      bluegreen_cron_jobs:
        transfer: "{{ kup_transfer }}"
        timeout: "{{ ready_timeout }}"
      when: kup_switches and kup.switch is not none

    # An unreachable host is not rescued.
    - name: Switch back after the loss of a host
      when: inventory_hostname != kup_new_host and hostvars[kup_new_host].kup_traffic_unchecked | default(false)
      block:
        - name: Switch the traffic back to the old cluster
          include_tasks: switch.yml
          vars: {kup_active: "{{ bluegreen_from }}", kup_may_fail: true}

        - name: Report the lost host
          fail:
            msg: "the traffic was switched back: {{ kup_new_host }}, or the host of a check, is unreachable"

- name: Switch the traffic back
  hosts: "{{ bluegreen_from }}[0]"
  stand_ins: "{{ bluegreen_from }}:{{ bluegreen_to }}"
  become: true
  gather_facts: false
  vars: *clusters
  tags: [never, switch-back]
  tasks:
    - name: Check that a file for the switch is given
      assert:
        that: bluegreen_switch | length > 0
        fail_msg: |-
          cannot switch back: bluegreen_switch is not set
          hint: set it to the file of tasks that switches the traffic
        quiet: true

    - name: Switch the traffic to the old cluster
      include_tasks: switch.yml
      vars: {kup_active: "{{ bluegreen_from }}", kup_may_fail: false}
