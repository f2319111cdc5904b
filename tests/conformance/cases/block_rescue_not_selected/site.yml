- hosts: web1
  gather_facts: false
  tasks:
    - block:
        - fail: {msg: broken}
          tags: deploy
      rescue:
        - debug: {msg: not selected}
      always:
        - debug: {msg: always}
          tags: deploy
    - debug: {msg: not reached}
      tags: deploy
