- hosts: web
  gather_facts: false
  tasks:
    - include_tasks: show.yml
      loop: [{name: data, device: "/dev/{{ inventory_hostname }}"}]
      loop_control: {label: "{{ item.name }}"}
