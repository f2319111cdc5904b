# kup-play: upgrade.yml
# The whole upgrade. Each phase is a playbook and a tag, so this runs only the backup:
#   kup-play upgrade.yml -i inventory.yml --tags backup
# With --limit, the run is a part of the upgrade, and the plays for the whole cluster run on one of their `stand_ins`.
- import_playbook: upgrade-lock.yml
  tags: [backup, download, upgrade-cp, upgrade-worker]

- import_playbook: precheck.yml
  tags: precheck

- import_playbook: upgrade-baseline.yml
  tags: always

- import_playbook: backup.yml
  tags: backup

- import_playbook: download.yml
  tags: download

- import_playbook: trial.yml
  tags: [trial, upgrade-cp]

- import_playbook: upgrade-prepare.yml
  tags: upgrade-cp

- import_playbook: upgrade-cp.yml
  tags: upgrade-cp

- import_playbook: upgrade-worker.yml
  when: upgrade_step != 'soak'
  tags: upgrade-worker

- import_playbook: verify.yml
  vars:
    kup_follows_plan: "{{ kup.tags.upgrades_nodes and (kube_version | length > 0 or upgrade_step == 'finish') }}"
  tags: verify

- import_playbook: automatic-rollback.yml

- import_playbook: upgrade-end.yml
