# kup-play: procedures/upgrade-etcd/main.yml
# Upgrades only etcd, one member at a time: static pods to a later patch version, services also to the next minor
# version. Services can also be on other hosts of the group etcd. Upgrades of Kubernetes may require it first: see
# docs/reference/precheck.md.
#   kup-play upgrade-etcd.yml -i inventory.yml -e etcd_image=registry.k8s.io/etcd:3.6.11-0
#   kup-play upgrade-etcd.yml -i inventory.yml -e '{etcd_programs: {version: 3.6.11}}'
- name: Plan the upgrade of etcd
  hosts: "kube_control_plane{{ ':etcd' if 'etcd' in groups else '' }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  vars:
    kup_new_tag: "{{ etcd_image | split('@') | first | split(':') | last }}"
    kup_old_tag: "{{ kup_etcd_before.member.image | split('@') | first | split(':') | last }}"
    kup_is_earlier: "{{ kup_new_tag | regex_replace('^v', '') is version(kup_old_tag | regex_replace('^v', ''), '<') }}"
    # A host that went down during a run has not undone an image that does not start.
    kup_is_down: "{{ kup_etcd_before.etcd.error | default(none) is not none and not kup_etcd_before.etcd.lacks_client }}"
    kup_planes: "{{ ansible_play_hosts | select('in', groups.kube_control_plane) | list }}"
    kup_outdated: >-
      {{ kup_etcd_plan.order | select('in', ansible_play_hosts) | list if etcd_programs else
         kup_planes | zip(kup_planes | map('extract', hostvars, ['kup_etcd_before', 'member', 'image']))
         | rejectattr('1', 'equalto', etcd_image) | map('first') | list }}
  tasks:
    - meta: end_host
      when: etcd_image | length > 0 and 'kube_control_plane' not in group_names

    - name: Check that an image is given
      assert:
        that: (etcd_image | length > 0) != (etcd_programs | length > 0)
        fail_msg: |-
          {{ 'both an image and an archive given' if etcd_image else 'no image given, and no archive' }}
          hint: for static pods, set only etcd_image, such as -e etcd_image=registry.k8s.io/etcd:3.6.11-0
          hint: for etcd.service, set only etcd_programs, such as -e '{etcd_programs: {version: 3.6.11}}'
        quiet: true

    - name: Lock the cluster until the end of the run
      lock_cluster:

    - name: Prepare the members that are static pods
      when: etcd_image | length > 0
      block:
        - name: Read the etcd member
          etcd_status:
          register: kup_etcd_before

        - name: Check that the image is a later patch version
          assert:
            that:
              - kup_etcd_before.member is not none
              - kup_new_tag | regex_search('[0-9]+[.][0-9]+') == kup_old_tag | regex_search('[0-9]+[.][0-9]+')
              - kup_is_down or not kup_is_earlier
            fail_msg: >-
              {{ inventory_hostname }} runs {{ kup_etcd_before.member.image | default('no etcd') }}, which this
              playbook cannot replace with {{ etcd_image }}
            quiet: true

        - name: Pull the image
          image_pull:
            images: ["{{ etcd_image }}"]
            fail: if_certain

        - name: Note whether the member returns to an earlier image
          set_fact: {kup_etcd_returns: "{{ kup_is_earlier }}"}

        - import_tasks: confirm.yml
          vars: {kup_question: "Members of etcd that do not work will return to the image {{ etcd_image }}."}
          when: ansible_play_hosts | map('extract', hostvars, 'kup_etcd_returns') | select | list | length > 0

        - name: Return a member that does not work to the earlier image
          static_pods: {names: [etcd], state: started, image: "{{ etcd_image }}", timeout: "{{ ready_timeout }}"}
          throttle: 1
          when: kup_is_earlier

        - name: Wait until the API answers
          api_ready:
          when: kup_is_earlier and not ansible_check_mode

        - name: Read the etcd member again
          etcd_status: {only_member: true}
          register: kup_etcd_before

    - name: Prepare the members that are services
      when: etcd_programs | length > 0
      block:
        # The check of the members fails unless the host of each one answers.
        - name: Look for an interrupted installation
          etcd_archive: {state: settled}
          check_mode: true
          ignore_unreachable: true
          register: kup_etcd_unsettled

        - import_tasks: confirm.yml
          vars: {kup_question: An interrupted installation of etcd will be finished or undone.}
          when: ansible_play_hosts | map('extract', hostvars, 'kup_etcd_unsettled') | select('changed') | list | length > 0

        - name: Finish an interrupted installation
          etcd_archive: {state: settled}
          throttle: 1
          when: kup_etcd_unsettled is changed

        - name: Check that all members can get this version
          etcd_cluster: {purpose: upgrade, version: "{{ etcd_programs.version }}"}
          register: kup_etcd_plan

        - name: Download etcd
          etcd_archive: {state: downloaded}
          when: inventory_hostname in kup_outdated

    - when: kup_outdated | length > 0
      block:
        - name: Find a healthy member of etcd
          etcd_cluster: {purpose: backup}
          when: etcd_image | length > 0

        - name: Check that the members can start again
          next_start: {programs: [etcd]}
          when: etcd_image | length > 0 and inventory_hostname in kup_outdated

        - name: Show the plan
          debug:
            msg: "etcd gets {{ 'the image ' ~ etcd_image if etcd_image else 'version ' ~ etcd_programs.version }} on {{ kup_outdated | join(', then ') }}."
          run_once: true

        - import_tasks: confirm.yml
          vars: {kup_question: "The upgrade of etcd will start, as shown above."}

        - name: Check that their nodes can start pods
          pod_start: {hosts: "{{ kup_outdated }}", etcd_image: "{{ etcd_image }}"}
          when: etcd_image | length > 0

        - import_tasks: ../../tasks/baseline.yml

        - import_tasks: ../../tasks/etcd-snapshot.yml

- name: Upgrade etcd
  hosts: "kube_control_plane{{ ':etcd' if 'etcd' in groups else '' }}"
  serial: 1
  become: true
  gather_facts: false
  tasks:
    - meta: end_host
      when: etcd_image | length > 0 and 'kube_control_plane' not in group_names

    - when: inventory_hostname in kup_etcd_plan.order if etcd_programs else kup_etcd_before.member.image != etcd_image
      block:
        - import_tasks: ../../tasks/node.yml
          vars:
            node_procedure: upgrade-etcd
            node_steps: ../procedures/upgrade-etcd/steps.yml
            node_gate: "{{ 'components' if 'kube_control_plane' in group_names else 'etcd' }}"
            node_drain: false

    # Also after an interrupted run, which has changed only the manifest.
    - import_tasks: ../../tasks/node-name.yml
      when: etcd_image | length > 0

    - name: Wait until the member runs the new version
      control_plane_ready: {node: "{{ kup.node.name }}", components: [etcd], images: {etcd: "{{ etcd_image }}"}, timeout: "{{ ready_timeout }}"}
      when: etcd_image | length > 0

    - when: etcd_programs | length > 0 and inventory_hostname in kup_etcd_plan.order and not ansible_check_mode
      block:
        - name: Read the versions of the members
          etcd_cluster: {purpose: upgrade, version: "{{ etcd_programs.version }}"}
          register: kup_etcd_after

        - name: Check that the service runs the new version
          assert:
            that: inventory_hostname not in kup_etcd_after.order
            fail_msg: "the member of {{ inventory_hostname }} does not run etcd {{ etcd_programs.version }}"
            quiet: true

- name: Verify the cluster
  hosts: "kube_control_plane{{ ':etcd' if 'etcd' in groups else '' }}"
  become: true
  gather_facts: false
  tasks:
    - import_tasks: ../../tasks/end.yml
