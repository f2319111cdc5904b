# Forms that tests/generated found to differ.
- hosts: web1
  gather_facts: false
  tasks:
    - shell: mkdir -p tree/.kube && cd tree && echo a >.kube/config && echo b >b.txt && touch c.log && ln -s b.txt link
      no_log: true
    - find: "{{ item | combine({'paths': playbook_dir ~ '/tree'}) }}"
      loop:
        - {recurse: true}
        - {recurse: true, depth: 0, patterns: config}
        - {patterns: ""}
        - {patterns: "*.txt, *.log"}
        - {follow: true, file_type: link}
        - {contains: b, file_type: any}
      register: found
      no_log: true
    - debug: {msg: "{{ found.results[item].files | map(attribute='path') | map('basename') | sort }}"}
      loop: [0, 1, 2, 3, 4, 5]
