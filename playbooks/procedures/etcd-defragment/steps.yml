# kup-play: procedures/etcd-defragment/steps.yml
- name: Defragment the member
  etcd_member: {state: defragmented, timeout: "{{ ready_timeout }}"}
