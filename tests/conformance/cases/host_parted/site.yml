- hosts: web1
  gather_facts: false
  module_defaults:
    community.general.parted: {device: /srv/disk, label: gpt, unit: MiB}
  tasks:
    - community.general.parted:
    - community.general.parted: &first {number: 1, state: present, part_start: 1MiB, part_end: 16MiB, name: boot, flags: [esp]}
      check_mode: true
    - community.general.parted: *first
    - community.general.parted: *first
    - community.general.parted: {number: 2, state: present, part_start: 16MiB, part_end: 32MiB, name: my data, flags: [lvm]}
    - community.general.parted: {number: 2, state: present, part_end: 48MiB, resize: true}
    - community.general.parted: {number: 2, state: present, part_end: 48MiB, resize: true}
    - community.general.parted: {number: 1, state: present, label: msdos}
      check_mode: true
    - community.general.parted: {number: 1, state: absent}
      check_mode: true
    - community.general.parted: {number: 1, state: absent}
    - community.general.parted: {number: 1, state: absent}
