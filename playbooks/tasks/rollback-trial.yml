# A rollback tries only the hosts whose settings were changed since the upgrade. `kup-play rollback --trial` tries everything.
- name: Start the previous version with today's settings
  rollback_trial:
    plan: "{{ rollback }}"
    complete: "{{ only_asks | default(false) }}"
    repository: "{{ kube_repository }}"
    programs: "{{ kube_programs }}"
    folder: "{{ host_backup_dir }}"
    ignore: "{{ precheck_ignore }}"
  register: tried_rollback
