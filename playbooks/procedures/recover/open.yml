# kup-play: procedures/recover/open.yml
# Sets `kup.opened_backup`, for a recovery and for its trial.
- name: Check that a backup is given
  assert:
    that: recover_backup | length > 0
    fail_msg: "no backup given: -e recover_backup=DIRECTORY"
    quiet: true
  run_once: true

- name: Decrypt the backup until the run ends
  backup_encryption: {state: opened, path: "{{ recover_backup }}"}
  check_mode: false
