# Variables that copies of the playbooks from version 0.1.0 use without defining them. The current playbooks do not use
# this file.

# Set by rollback.yml: the saved state with the configuration that belongs to the snapshot,
restore_state: ""
# files in it that are not restored,
restore_keep: []
# and the tag of its etcd image.
restore_etcd_tag: ""

# Whether the nodes are drained for kube_version, and get its kubelet. An upgrade over several minor versions can do that
# once, for the last of them.
upgrades_kubelets: "{{ (upgrade_path | default({})).kubelets | default(true) }}"

# Set by rollback.yml: whether the user has confirmed the first of several steps,
rollback_confirmed: false
# and the version of the kubelets, if it is not verify_version.
verify_kubelet_version: "{{ verify_version }}"

# upgrade-or-rollback.yml: reasons for the rollback, from the facts recorded on the hosts.
rollback_why: "{{ rollback_noted.planes + rollback_noted.workers + rollback_noted.verify + rollback_noted.time }}"
rollback_noted:
  planes: >-
    {{ groups['kube_control_plane'] | map('extract', hostvars) | selectattr('upgrade_failed', 'defined')
       | map(attribute='upgrade_failed') | list }}
  workers: "{{ workers_failed if workers_failed | length >= rollback_on.nodes_failed | default(1) | int else [] }}"
  verify: "{{ verification_failed if rollback_on.verify_failed | default(true) | bool else [] }}"
  time: >-
    {{ groups['all'] | map('extract', hostvars) | selectattr('time_over', 'defined')
       | map(attribute='time_over') | unique | list }}
workers_failed: >-
  {{ groups['kube_node'] | default([]) | difference(groups['kube_control_plane']) | map('extract', hostvars)
     | selectattr('upgrade_failed', 'defined') | map(attribute='upgrade_failed') | list }}
verification_failed: >-
  {{ groups['kube_control_plane'] | map('extract', hostvars) | selectattr('verify_failed', 'defined')
     | map(attribute='verify_failed') | list }}
# All failures, including those that do not cause a rollback.
upgrade_failures: "{{ rollback_noted.planes + workers_failed + verification_failed }}"
time_is_over: >-
  {{ rollback_on.minutes | default(0) | int > 0
     and lookup('pipe', 'date +%s') | int > backup_began | default(2 ** 40) | int + 60 * rollback_on.minutes | int }}
