- hosts: web1
  gather_facts: false
  tasks:
    - set_fact: {installed: true}
      changed_when: true
      notify: restart
    - debug: {msg: skipped}
  handlers:
    - name: restart
      debug: {msg: restarted}
