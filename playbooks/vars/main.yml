# Variables that the plays for nodes share. They are computed: settings are in group_vars/all.yml.

# Results of earlier phases, with the values for a playbook that runs without them.
first_results: "{{ hostvars[groups['kube_control_plane'] | default([]) | first | default('')] | default({}) }}"
workers_in_order: "{{ first_results.precheck.workers | default('kube_node:!kube_control_plane', true) }}"
worker_batches: "{{ first_results.precheck.serial | default(worker_serial, true) }}"
# The same for a maintenance and a rollback: the result of the module drain_plan.
planned_drains: "{{ groups['all'] | map('extract', hostvars) | selectattr('drains', 'defined') | map(attribute='drains') | first | default({}) }}"
planned_workers: "{{ planned_drains.workers | default('kube_node:!kube_control_plane', true) }}"
# Whether the nodes are drained for kube_version. An upgrade over several minor versions can do that once, for the last.
upgrades_kubelets: "{{ upgrade_path.kubelets | default(true) }}"
# The first of two steps changes only the components of the control plane.
is_soak: "{{ upgrade_step == 'soak' }}"
# A resumed run knows them from its start, so it also completes a node that failed after its kubelet was replaced.
outdated: "{{ outdated_at_start | default(outdated_now) }}"
is_drained: "{{ upgrades_kubelets and inventory_hostname in outdated.nodes }}"
# kubectl needs no drain, so it is installed ahead of the kubelet.
tool_packages: "{{ ['kubeadm', 'kubectl'] if upgrades_kubelets else ['kubeadm'] }}"
# Whether an automatic rollback is due: the module rollback_decision sets the reasons.
is_rolling_back: "{{ rollback_reasons | default([]) | length > 0 }}"
# The part of the rollback's plan for this host.
back: "{{ rollback.hosts[inventory_hostname] }}"
# The snapshot of a restore: relative to the current directory, not to the playbook. An encrypted backup was decrypted in
# another one.
snapshot_file: >-
  {{ (opened_backup.path ~ '/' ~ restore_snapshot | basename if (opened_backup | default({})).path is defined
      else restore_snapshot) | realpath }}
# Beginning of the name of a repair's backup. Another cluster can make one in the same directory and second.
repair_backup: "{{ backup_dir }}-{{ '%06x' | format(16777216 | random) }}"

# For tasks/node.yml. A rollback and the repairs have to work on a broken cluster, at any hour. A procedure can set
# node_has_api, node_gate and node_drain.
is_rollback: "{{ node_procedure | default('') == 'rollback' }}"
is_repair: "{{ node_procedure | default('') in ['rollback', 'renew-certificates', 'etcd-defragment', 'etcd-replace-member'] }}"
has_api: "{{ rollback.api if is_rollback else node_has_api | default(true) }}"
has_drain: "{{ has_api and node_drain | default(true) }}"
gate_conditions: "{{ node_gate | default('data' if is_repair else 'drain') }}"
hook_name: "{{ hooks_dir }}/{{ moment }}"
hook_file: "{{ hook_name }}.{{ 'yaml' if (hook_name ~ '.yaml') is file else 'yml' }}"
node_hook: "{{ 'optional-hook.yml' if is_repair else hook_file }}"
node_tasks_file: "{{ [inventory_dir | default(kup_play_dir), node_tasks] | path_join }}"
is_last_batch: "{{ ansible_play_hosts_all | last in ansible_play_batch }}"

# Arguments of modules, from the settings.
repository_arguments:
  version: "{{ kube_version }}"
  address: "{{ kube_repository }}"

program_arguments:
  programs: "{{ kube_programs }}"
  folder: "{{ host_backup_dir }}"

package_arguments: "{{ program_arguments | combine({'version': kube_package_version, 'repository': repository_arguments}) }}"

kubeadm_arguments:
  version: "{{ kube_version }}"
  ignore_preflight_errors: "{{ kubeadm_ignore_preflight_errors }}"
  ready_timeout: "{{ ready_timeout }}"
  step: "{{ upgrade_step }}"

join_arguments:
  host: "{{ etcd_replace_host }}"
  source: "{{ etcd.source }}"
  peer_url: "{{ etcd.peer_url }}"
  patches: "{{ kubeadm_patches }}"
  ignore_preflight_errors: "{{ kubeadm_ignore_preflight_errors }}"

record_arguments:
  version: "{{ kube_version }}"
  include: "{{ rollback_objects }}"

decision_arguments:
  enabled: "{{ rollback_automatically }}"
  conditions: "{{ rollback_on }}"
  began: "{{ backup_began | default(none) }}"

guard_arguments:
  max_unavailable: "{{ worker_max_unavailable }}"
  timeout: "{{ guard_timeout }}"
  # A time limit that the user has set is a hard one.
  extend_timeout: "{{ 'guard_timeout' in kup_play_defaults }}"
  health_before: "{{ health_before | default({}) }}"
  health_timeout: "{{ omit if 'ready_timeout' in kup_play_defaults else ready_timeout }}"
  health_ignore: "{{ health_ignore }}"
  ignore: "{{ precheck_ignore }}"
  operators: "{{ stateful_operators }}"
  wait_for_objects: "{{ wait_for_objects }}"
  prometheus_url: "{{ prometheus_url }}"
  prometheus_query: "{{ prometheus_query }}"

health_arguments:
  before: "{{ health_before | default(before_soak.health | default({}, true)) }}"
  ignore: "{{ health_ignore }}"
  timeout: "{{ 0 if ansible_check_mode else ready_timeout }}"
  extend_timeout: "{{ 'ready_timeout' in kup_play_defaults }}"

drain_plan_arguments:
  replace_first: "{{ drain_replace_first and drain_replacement_timeout > 0 }}"
  budget_policy: "{{ drain_budget_policy }}"
  budget_policies: "{{ drain_budget_policies }}"
  operators: "{{ stateful_operators }}"
  wait_for_objects: "{{ wait_for_objects }}"
  ignore: "{{ precheck_ignore }}"
  health_ignore: "{{ health_ignore }}"

drain_arguments:
  delete_emptydir_data: "{{ drain_delete_emptydir_data }}"
  force: "{{ drain_force }}"
  grace_period: "{{ drain_grace_period }}"
  timeout: "{{ drain_timeout }}"
  extend_timeout: "{{ 'drain_timeout' in kup_play_defaults }}"
  replace_first: "{{ drain_replace_first }}"
  replacement_timeout: "{{ drain_replacement_timeout }}"
  operators: "{{ stateful_operators }}"
  # A node that a rollback skips would keep a kubelet that is newer than its API server.
  budget_policy: "{{ 'wait' if is_rollback and drain_budget_policy == 'skip' else drain_budget_policy }}"
  budget_timeout: "{{ drain_budget_timeout }}"
  budget_policies: "{{ drain_budget_policies }}"
  order: "{{ drain_order }}"
  wait_for: "{{ drain_wait_for }}"
  volume_timeout: "{{ drain_volume_timeout }}"
  restart_kubelet: true
