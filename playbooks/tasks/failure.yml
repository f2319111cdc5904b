# kup-play: tasks/failure.yml
# Follows a failure on a host. The record becomes a part of `kup.decision`.
#   kup_is_verification: whether the verification has failed, not a node
- name: Record the failure
  set_fact:
    kup_failure:
      message: "{{ ansible_failed_task.name or ansible_failed_task.action }}: {{ ansible_failed_result.msg | default('failed') }}"
      is_verification: "{{ kup_is_verification | default(false) }}"
  when: rollback_automatically and ansible_failed_task is defined

- name: Run your own tasks after a failure
  import_tasks: optional-hook.yml
  vars: {moment: on_failure}
