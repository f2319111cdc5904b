- hosts: all
  gather_facts: false
  order: sorted
  serial: 2
  tasks:
    - debug: {msg: "{{ ansible_play_hosts | join(',') }} {{ ansible_play_hosts_all | join(',') }} {{ ansible_play_batch | join(',') }}"}
