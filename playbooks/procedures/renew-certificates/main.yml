# kup-play: procedures/renew-certificates/main.yml
# Renews the certificates of the control plane and of the kubelets, also if the cluster is down because they have expired.
#   kup-play renew-certificates -i inventory.yml
- name: Plan the renewal
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    # The others are renewed nevertheless.
    - name: Check that the host is reachable
      ping:

    - name: Lock the cluster until the end of the run
      lock_cluster:

    - name: Read the certificates
      certificate_plan: {kubelets: "{{ renew_kubelets }}", user: "{{ ansible_user | default(omit) }}"}
      register: renewal

    - name: Show the plan
      debug:
        msg: "{{ renewal.lines }}"
      run_once: true

    - name: Ask before changing anything
      include_tasks: ../../tasks/confirm.yml
      vars:
        confirmed: "{{ renew_confirm }}"
        answer_with: renew_confirm
        question: The certificates will be renewed unless they are marked as kept, and the components restarted.

# There is no gate for hosts that are down, and etcd needs most of its members at once.
- name: Bring back the hosts with expired certificates
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    - name: Watch the Services until the end of the run
      watch_services:

    - import_tasks: files.yml
      when: inventory_hostname in renewal.expired

    # The restart also ends the pauses between the starts of crashing pods.
    - import_tasks: kubelet.yml
      when: inventory_hostname in renewal.kubelets + renewal.servers

    - name: Restart the components
      node_certificates: {state: served, timeout: "{{ ready_timeout }}"}
      when: inventory_hostname in renewal.servers

    - name: Lock the cluster through its API too
      lock_cluster: {restored: true}
      when: not renewal.api and renewal.expired | length > 0

- name: Renew the control plane's certificates
  hosts: kube_control_plane
  serial: 1
  become: true
  gather_facts: false
  vars_files: ../../vars/main.yml
  vars: &repair
    node_procedure: renew-certificates
    node_version: ""
    node_has_api: "{{ renewal.api or renewal.expired | length > 0 and not ansible_check_mode }}"
  tasks:
    - import_tasks: ../../tasks/node.yml
      vars: {node_steps: ../procedures/renew-certificates/control-plane.yml, node_gate: components, node_drain: false}
      when: inventory_hostname not in renewal.servers

- name: Renew the kubelets' certificates
  hosts: kube_control_plane:kube_node
  serial: 1
  become: true
  gather_facts: false
  vars_files: ../../vars/main.yml
  vars: *repair
  tasks:
    - name: Wait until the node is Ready again
      node_ready: {timeout: "{{ ready_timeout }}"}
      when: inventory_hostname in renewal.kubelets + renewal.servers

    - when: renew_kubelets and inventory_hostname not in renewal.kubelets + renewal.servers
      block:
        - name: Check whether the restart needs a drain
          kubelet_restart:
          register: restart
          when: has_api

        - import_tasks: ../../tasks/node.yml
          vars:
            node_steps: ../procedures/renew-certificates/kubelet.yml
            node_drain: "{{ restart.drain | default(false) }}"
            node_gate: "{{ 'drain' if node_drain else 'data' }}"

- name: Report the renewal
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    - name: Read the new certificates
      certificate_plan: {kubelets: "{{ renew_kubelets }}", user: "{{ ansible_user | default(omit) }}"}
      register: renewed
      when: not ansible_check_mode

    - name: Show the new dates
      debug:
        msg: "{{ renewed.lines + ['Copies of admin.conf on other machines are not renewed: fetch it again.'] }}"
      run_once: true
      when: not ansible_check_mode
