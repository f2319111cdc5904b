# kup-play: upgrade-or-rollback.yml
# Upgrades the cluster, and rolls it back under the conditions in rollback_on.
- import_playbook: upgrade.yml
  vars:
    rollback_automatically: true
