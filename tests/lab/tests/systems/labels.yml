- name: File modules set the labels that Ansible sets
  hosts: cp1
  become: true
  gather_facts: false
  tasks:
    - name: Create a file for which the policy has another label than for its directory
      copy: {content: "", dest: /etc/hosts.deny.test}
      register: created

    - shell: matchpathcon -n /etc/hosts.deny.test && mkdir -p /etc/tree/a && touch /etc/tree/a/b
      register: policy

    - file: {path: /etc/tree, recurse: true, setype: bin_t}

    - file: {path: /etc/tree/a/b}
      register: below

    - file: {path: /etc/tree/a/b, setype: _default}
      register: restored

    - assert:
        that:
          - created.secontext == policy.stdout and ':etc_t:' not in policy.stdout
          - "':bin_t:' in below.secontext"
          - restored is changed and ':etc_t:' in restored.secontext
