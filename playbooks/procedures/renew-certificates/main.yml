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
      certificate_plan: {kubelets: "{{ renew_kubelets }}", within_days: "{{ renew_within_days }}", user: "{{ ansible_user | default(omit) }}"}

    # A resumed run keeps its plan.
    - name: Check that the plan has this host
      fail:
        msg: |-
          cannot renew the certificates of {{ inventory_hostname }}: it did not answer when this run was planned
          hint: start a new run:
          kup-play renew-certificates {{ kup_play_options }}
      when: inventory_hostname not in kup.renewal.certificates

    - name: Show the plan
      debug:
        msg: "{{ kup.renewal.lines }}"
      run_once: true

    - import_tasks: ../../tasks/announce-drains.yml
      vars:
        kup_restarts_kubelet: >-
          {{ renew_kubelets and kup.renewal.api
             and inventory_hostname not in kup.renewal.kubelets + kup.renewal.servers + kup.renewal.empty + kup.renewal.valid_kubelets }}

    - name: Check that the certificates are valid
      assert:
        that: kup.renewal.findings | length == 0
        fail_msg: "{{ kup.renewal.findings | join('; ') }}"
        quiet: true
      run_once: true
      when: ansible_check_mode

    # The containers restart in their pods, with new certificates.
    - name: Check that the programs can start again
      next_start:
        programs: >-
          {{ (['kubelet'] if renew_kubelets and inventory_hostname not in kup.renewal.valid_kubelets else [])
             + (['etcd', 'control_plane'] if inventory_hostname not in kup.renewal.valid_control_planes else []) }}
        except: [credentials, sandbox]
      any_errors_fatal: true

    - import_tasks: ../../tasks/begin.yml
      vars:
        kup_confirmed: "{{ renew_confirm }}"
        kup_takes_snapshot: true
        kup_answer_with: renew_confirm
        kup_question: The certificates will be renewed unless they are marked as kept, and the components restarted.

# There is no gate for hosts that are down, and etcd needs most of its members at once.
- name: Bring back the hosts with expired certificates
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    - import_tasks: files.yml
      when: inventory_hostname in kup.renewal.expired

    # The restart also ends the pauses between the starts of crashing pods.
    - import_tasks: kubelet.yml
      when: inventory_hostname in kup.renewal.kubelets + kup.renewal.servers

    - name: Restart the components
      node_certificates: {state: served, timeout: "{{ ready_timeout }}"}
      when: inventory_hostname in kup.renewal.servers

    - name: Lock the cluster through its API too
      lock_cluster: {restored: true}
      when: not kup.renewal.api and kup.renewal.expired | length > 0

- name: Renew the control plane's certificates
  hosts: kube_control_plane
  serial: 1
  become: true
  gather_facts: false
  tasks:
    - import_tasks: ../../tasks/node.yml
      vars:
        node_procedure: renew-certificates
        node_steps: ../procedures/renew-certificates/control-plane.yml
        node_gate: components
        node_drain: false
        node_has_api: &has_api "{{ kup.renewal.api or kup.renewal.expired | length > 0 and not ansible_check_mode }}"
      when: inventory_hostname not in kup.renewal.servers + kup.renewal.empty + kup.renewal.valid_control_planes

- name: Renew the kubelets' certificates
  hosts: kube_control_plane:kube_node
  serial: 1
  become: true
  gather_facts: false
  tasks:
    - name: Wait until the node is Ready again
      node_ready:
      when: inventory_hostname in kup.renewal.kubelets + kup.renewal.servers

    - when:
        - renew_kubelets
        - inventory_hostname not in kup.renewal.kubelets + kup.renewal.servers + kup.renewal.empty + kup.renewal.valid_kubelets
      vars:
        node_has_api: *has_api
      block:
        - name: Check whether the restart needs a drain
          kubelet_restart:
          register: kup_restart
          when: kup.node.has_api

        - import_tasks: ../../tasks/optional-drain.yml
          when: kup_restart.drain | default(false)

        - import_tasks: ../../tasks/node.yml
          vars:
            node_procedure: renew-certificates
            node_steps: ../procedures/renew-certificates/kubelet.yml
            node_drain: "{{ kup_restart.drain | default(false) and inventory_hostname not in kup.drains.blocked }}"
            node_gate: "{{ 'drain' if kup_restart.drain | default(false) else 'data' }}"

- name: Report the renewal
  hosts: kube_control_plane:kube_node
  become: true
  gather_facts: false
  tasks:
    - name: Read the new certificates
      certificate_plan: {kubelets: "{{ renew_kubelets }}", user: "{{ ansible_user | default(omit) }}"}
      register: kup_renewed
      when: not ansible_check_mode

    - name: Show the new dates
      debug:
        msg: "{{ kup_renewed.lines + ['Copies of admin.conf on other machines are not renewed: fetch it again.'] }}"
      run_once: true
      when: not ansible_check_mode

    - import_tasks: ../../tasks/end.yml
