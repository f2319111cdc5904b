# kup-play: tasks/begin.yml
# Follows the lock and the plan of a rollback or a repair: the question, the baseline, and a snapshot. The summary names what the
# damage makes impossible. end.yml is its counterpart. It has the parameters of confirm.yml and repair-baseline.yml, and:
#   kup_takes_snapshot: whether the control plane changes, unless the procedure has a snapshot of its own (optional)
- name: Ask before changing anything
  include_tasks: confirm.yml

- import_tasks: repair-baseline.yml

- name: Take a snapshot if etcd answers
  safety_snapshot: {keep: "{{ backup_keep }}"}
  when: kup_takes_snapshot | default(false)

- name: Watch the Services until the end of the run
  watch_services:
