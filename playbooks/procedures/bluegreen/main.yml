# kup-play: procedures/bluegreen/main.yml
# Copies the applications of one cluster (blue) to another one (green), usually with a newer version, checks them
# there, and switches the traffic. Blue keeps running and is not changed. See docs/guides/blue-green.md.
#   kup-play bluegreen.yml -i inventory.yml
#   kup-play bluegreen.yml -i inventory.yml --tags switch-back
# The inventory has the control plane nodes of the clusters in the groups `blue` and `green`.
- name: Copy the applications
  hosts: "{{ bluegreen_from }}[0]"
  become: true
  gather_facts: false
  vars:
    required_groups: ["{{ bluegreen_from }}", "{{ bluegreen_to }}"]
    kup_blue: "group:{{ bluegreen_from }}"
    kup_green: "group:{{ bluegreen_to }}"
    kup_exported: "{{ bluegreen_dir }}/{{ bluegreen_from }}"
    kup_by_choice: >-
      {{ ([] if bluegreen_secrets | bool else ['*/secrets/*'])
         + ([] if bluegreen_volumes | bool else ['*/persistentvolumeclaims/*', '_cluster/persistentvolumes/*']) }}
  tasks:
    - name: Check that the file for the switch exists
      assert:
        that: bluegreen_switch | length == 0 or [kup_play_dir, bluegreen_switch] | path_join is file
        fail_msg: |-
          cannot read {{ bluegreen_switch }}: the file does not exist
          hint: set bluegreen_switch to the absolute path of a file of tasks
        quiet: true

    - name: Read the version of the new cluster
      k8s_cluster_info:
        kubeconfig: "{{ kup_green }}"
      register: kup_green_cluster

    - name: Export the objects of the old cluster
      k8s_export:
        dest: "{{ kup_exported }}"
        secrets: "{{ bluegreen_secrets }}"
        kubeconfig: "{{ kup_blue }}"
      check_mode: false
      changed_when: false

    - name: Convert what the new version no longer serves
      k8s_convert:
        path: "{{ kup_exported }}"
        version: "{{ kup_green_cluster.version.server.kubernetes.gitVersion }}"
        exclude: "{{ bluegreen_system + kup_by_choice + bluegreen_exclude }}"
      register: kup_converted
      check_mode: false

    - name: Check that everything could be converted
      assert:
        that: kup_converted.left | length == 0
        fail_msg: "change these objects in {{ kup_exported }}, or leave them out with bluegreen_exclude: {{ kup_converted.left | join('; ') }}"
        quiet: true

    - name: Compare the clusters
      k8s_restore: &copy
        src: "{{ kup_exported }}"
        include: "{{ bluegreen_include }}"
        exclude: "{{ bluegreen_system + kup_by_choice + bluegreen_exclude }}"
        other_cluster: true
        kubeconfig: "{{ kup_green }}"
      check_mode: true
      changed_when: false
      register: kup_missing

    - name: Ask before changing anything
      include_tasks: ../../tasks/confirm.yml
      vars:
        kup_confirmed: "{{ bluegreen_confirm }}"
        kup_answer_with: bluegreen_confirm
        kup_question: "{{ kup_missing.restored | length }} objects will be created or changed in {{ kup_green }}."
      when: kup_missing.restored | length > 0

    - name: Apply the objects in the order of their dependencies
      k8s_restore: *copy
      register: kup_copied

    - name: Report what was left out
      debug:
        msg: "{{ kup_copied.msg }}"

    - name: Read what works in the old cluster
      k8s_health:
        kubeconfig: "{{ kup_blue }}"
        ignore: "{{ health_ignore }}"
      register: kup_blue_health

    - name: Wait until the same works in the new cluster
      k8s_health:
        kubeconfig: "{{ kup_green }}"
        ignore: "{{ health_ignore + kup_by_choice }}"
      register: kup_green_health
      until: >-
        kup_green_health is succeeded and kup_green_health.unhealthy | map(attribute='object')
        | difference(kup_blue_health.unhealthy | map(attribute='object') | list) | list | length == 0
      retries: "{{ (ready_timeout | int / 5) | int }}"
      delay: 5
      when: not ansible_check_mode

    - name: Compare the clusters object by object
      k8s_restore: *copy
      check_mode: true
      changed_when: false
      register: kup_differences

    - name: Check that no object differs
      assert:
        that: kup_differences.restored | length == 0
        fail_msg: "these objects differ from those in {{ kup_blue }}: {{ kup_differences.restored | join(', ') }}"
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
    kup_new_host: "{{ groups[bluegreen_to][0] }}"
  tasks:
    - name: Say that the traffic has to be switched by hand
      debug:
        msg: "the applications run in both clusters; set bluegreen_switch to a file of tasks that switches the traffic"
      when: bluegreen_switch | length == 0 and inventory_hostname == kup_new_host

    # A check that cannot succeed would switch the traffic there and back.
    - name: Check the applications before the switch
      include_tasks: ../../tasks/app-checks.yml
      vars:
        kup_checks: "{{ app_checks }}"
      when: bluegreen_switch | length > 0 and inventory_hostname == kup_new_host

    - name: Switch to the new cluster, and back if the applications fail
      when: bluegreen_switch | length > 0 and inventory_hostname == kup_new_host
      block:
        - name: Remember that the traffic is being switched
          set_fact:
            kup_traffic_unchecked: true

        - name: Switch the traffic to the new cluster
          include_tasks: "{{ [kup_play_dir, bluegreen_switch] | path_join }}"
          vars:
            active: "{{ bluegreen_to }}"

        - name: Watch the applications
          include_tasks: ../../tasks/app-checks.yml
          vars:
            kup_checks: "{{ app_checks }}"
          loop: "{{ range(0, [bluegreen_watch | int, 1] | max, 10) | list }}"
          loop_control:
            loop_var: bluegreen_second
            pause: "{{ 0 if ansible_check_mode else 10 }}"

        - name: Remember that the applications work
          set_fact:
            kup_traffic_unchecked: false
      rescue:
        - name: Switch the traffic back
          include_tasks: "{{ [kup_play_dir, bluegreen_switch] | path_join }}"
          vars:
            active: "{{ bluegreen_from }}"

        - name: Remember that the traffic was switched back
          set_fact:
            kup_traffic_unchecked: false

        - name: Report the failure
          fail:
            msg: "the traffic was switched back: {{ ansible_failed_result.msg | default('a check failed') }}"

    # An unreachable host is not rescued.
    - name: Switch back after the loss of a host
      when: inventory_hostname != kup_new_host and hostvars[kup_new_host].kup_traffic_unchecked | default(false)
      block:
        - name: Switch the traffic back to the old cluster
          include_tasks: "{{ [kup_play_dir, bluegreen_switch] | path_join }}"
          vars:
            active: "{{ bluegreen_from }}"

        - name: Report the lost host
          fail:
            msg: "the traffic was switched back: {{ kup_new_host }}, or the host of a check, is unreachable"

- name: Switch the traffic back
  hosts: "{{ bluegreen_from }}[0]"
  become: true
  gather_facts: false
  tags: [never, switch-back]
  tasks:
    - name: Switch the traffic to the old cluster
      include_tasks:
        file: "{{ [kup_play_dir, bluegreen_switch] | path_join }}"
        apply:
          tags: switch-back
      vars:
        active: "{{ bluegreen_from }}"
