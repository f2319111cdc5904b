- hosts: web
  gather_facts: false
  force_handlers: true
  tasks:
    - debug: {msg: change}
      changed_when: true
      notify: [first, second, third]
    - meta: flush_handlers
    - debug: {msg: after}
  post_tasks:
    - debug: {msg: post}
  handlers:
    - name: first
      fail: {msg: first}
      when: inventory_hostname == 'web1'
    - name: second
      fail: {msg: second}
      when: inventory_hostname == 'web1'
    - name: third
      debug: {msg: third}
