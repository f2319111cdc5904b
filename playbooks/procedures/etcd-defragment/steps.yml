- name: Defragment the member
  etcd_member: {state: defragmented, timeout: "{{ ready_timeout }}"}
