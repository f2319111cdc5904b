# kup-play: plan.yml
# Plans the upgrade in runs without precheck.yml, which does that otherwise. The other playbooks follow `kup.plan`.
- name: Plan the upgrade without the precheck
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    - name: Choose the version without the precheck
      upgrade_path: {single: true}
      when: kup.path is none

    - name: Record what works without the precheck
      include_tasks: tasks/baseline.yml
      when: kup.baseline is none
      run_once: true

    - import_tasks: tasks/host-work.yml

    - name: Find the hosts that lack the version
      upgrade_plan: {kubelets: "{{ kup.upgrades_kubelets }}"}
