# Follows a failure on a host. The module rollback_decision reads the record.
- name: Record the failure
  set_fact:
    "{{ failure_variable | default('upgrade_failed') }}": >-
      {{ ansible_failed_task.name or ansible_failed_task.action }}: {{ ansible_failed_result.msg | default('failed') }}
  when: rollback_automatically and ansible_failed_task is defined

- name: Run your own tasks after a failure
  import_tasks: optional-hook.yml
  vars: {moment: on_failure}
