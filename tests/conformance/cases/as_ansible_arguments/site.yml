- hosts: all
  gather_facts: false
  vars:
    defaults: {stdin: default, chdir: /}
    own: {stdin: own}
  roles: [{role: linked, odd-name: 1}]
  tasks:
    - name: Backslashes in lines that YAML has folded
      shell:
        printf '[%s]' a \
          --b 'c \ d' \
          {{ rack }}
    - command: >
        printf '[%s]' a \
        b
    - name: Backslashes at the ends of lines
      shell: |
        printf '[%s]' a \
          --b \
        c
        echo "d \
        e" \ f
        g
    - debug: msg=pair \ verbosity=0
    - name: Defaults that are a template
      shell: cat; pwd
      args: {stdin: written}
      module_defaults: {shell: "{{ defaults }}", ping: }
    - name: Defaults for arguments that are a template
      shell: cat; pwd
      args: "{{ own }}"
      module_defaults: {shell: {stdin: default, chdir: /}}
    - name: Pairs and arguments that are a template
      shell: cat; pwd chdir=/usr
      args: "{{ own }}"
