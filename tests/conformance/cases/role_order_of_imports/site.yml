- hosts: web1
  gather_facts: false
  roles: [outer]
  tasks:
    - import_role: {name: middle}
    - debug: {msg: "{{ from_outer }} {{ from_middle }} {{ ansible_play_role_names | join(',') }}"}
      changed_when: true
      notify: changes
    - include_role: {name: "{{ item }}", public: true}
      loop: [first, second]
  post_tasks:
    - import_role: {name: last}
  handlers:
    - name: play
      debug: {msg: play}
      listen: changes
