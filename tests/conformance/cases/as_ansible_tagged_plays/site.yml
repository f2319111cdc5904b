# A play with tags gathers facts only if one of them is selected.
- {name: other tag, hosts: all, gather_subset: min, tags: other, tasks: [{ping: , tags: chosen}]}
- {name: chosen tag, hosts: all, gather_subset: min, tags: chosen}
- {import_playbook: untagged.yml, tags: other}
- {import_playbook: untagged.yml}
