- import_playbook: edits.yml

# Upgrades the control planes one at a time: first the components of all of them, then the
# kubelets. A load balancer can send a kubelet to any apiserver, and no apiserver must be older
# than the kubelet (kubernetes/kubernetes#127316).
# If a whole batch fails, the run ends before any worker is changed. any_errors_fatal is not set:
# as in Ansible, it counts an unreachable host twice, which no longer equals the size of the batch,
# and the run would continue.
- name: Upgrade the control planes
  hosts: kube_control_plane
  serial: 1
  become: true
  tasks:
    - name: Upgrade the control plane
      block:
        - name: Run the upgrade
          import_tasks: tasks/upgrade-control-plane.yml

        - name: Record the success
          set_fact:
            upgraded_part: "control plane {{ kube_version }}"
      always:
        - name: Run your own tasks after a failure
          import_tasks: tasks/hook.yml
          vars:
            moment: on_failure
          when: upgraded_part | default('') != 'control plane ' ~ kube_version

- name: Upgrade the control planes' kubelets
  hosts: kube_control_plane
  serial: 1
  become: true
  tasks:
    - name: Upgrade the control plane's kubelet
      when: upgrades_kubelets
      block:
        - name: Run the upgrade
          import_tasks: tasks/upgrade-control-plane-kubelet.yml

        - name: Record the success
          set_fact:
            upgraded_part: "kubelet {{ kube_version }}"
      always:
        - name: Run your own tasks after a failure
          import_tasks: tasks/hook.yml
          vars:
            moment: on_failure
          when: upgraded_part | default('') != 'kubelet ' ~ kube_version
