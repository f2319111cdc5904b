# kup-play: upgrade-baseline.yml
# Follows the precheck in upgrade.yml, whatever the tags select. Records what works, for the later checks.
- name: Record the health of the cluster
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    # The default of upgrade_confirm does not count for a cluster that the user has not named.
    - when:
        - kup_play_from_kubeconfig | default(false)
        - not upgrade_confirm or 'upgrade_confirm' in kup_play_defaults
        - kup.has_work and kup.tags.upgrades_nodes and 'upgrade_confirm' not in kup.confirmed
      block:
        - name: Show the plan
          debug:
            msg: "{{ kup.drains.lines }}"
          when: kup.plan is not none
          run_once: true

        - name: Ask before an upgrade of the cluster in $KUBECONFIG
          confirm:
            question: "The cluster in $KUBECONFIG will be upgraded to {{ kup.path.target | default(kube_version) }}."
            variable: upgrade_confirm

    # The tags have left out the precheck, which asks otherwise.
    - name: Ask before an upgrade without the precheck
      confirm:
        question: "The cluster{{ ' ' ~ kup_play_cluster if kup_play_cluster else '' }} will be upgraded to {{ kube_version }} without the precheck."
        variable: upgrade_confirm
        optional: true
      when:
        - kup.plan is none and kup.tags.upgrades_nodes
        - not (upgrade_confirm or 'upgrade_confirm' in kup.confirmed)

    # The upgrade replaces static pods, kube-proxy and CoreDNS, and its drains need nodes that start the evicted pods.
    - name: Check that the nodes can start pods
      pod_start: {hosts: "{{ kup.plan.hosts }}", addons: true}
      when: kup.plan is not none and kup.tags.upgrades_nodes and kup.has_work

    # Before the baseline and the backup, so that both have the new plugin. A hook gets its chance first.
    - import_tasks: tasks/network-plugin.yml
      vars: {moment: before_upgrade}
      when: kup.hook is none

    - import_tasks: tasks/baseline.yml
