# Where a template in a quoted string is rendered, and where it is not.
- hosts: all
  gather_facts: false
  vars:
    base: /opt
    pointer: base
    w1_port: 6443
    program: "{{ own | default('{{ base }}/agent') }}"
  tasks:
    - command: echo host
      register: answer
    - name: Not in arguments
      debug: msg="{{ program }}"
    - name: In the arguments of lookups
      debug:
        msg:
          - "{{ lookup('pipe', 'echo {{ base }}') }}"
          - "port {{ lookup('vars', '{{ inventory_hostname }}_port') }}"
          - "{{ query('list', program, ['{{ base }}']) }}"
          - "{{ lookup('list', '{{ base }}/' ~ answer.stdout) }}"
          - "{{ lookup('first_found', ['none.j2',  '{{ pointer }}.j2']) | basename }}"
          - "{{ lookup('template', 'base.j2') }}"
    - set_fact:
        chosen: "{{ '{{ base }}/a' if base else '{{ base }}/b' }}"
        passed: "{{ program }}"
        joined: "{{ '{{ ' ~ pointer ~ ' }}' }}"
        escaped: "{% raw %}{{ base }}{% endraw %}"
        inner: {paths: ["{{ '{{ base }}/' ~ inventory_hostname }}"]}
        later: "{{ '{{ afterwards }}' }}"
        with_result: "{{ '{{ base }}' if answer.stdout else '' }}"
        with_lookup: "{{ lookup('env', 'NOT_SET') | default('{{ base }}', true) }}"
      no_log: true
    - set_fact: afterwards=set
    - name: In variables of set_fact
      debug: msg="{{ [chosen, passed, joined, escaped, inner, later, with_result, with_lookup] }}"
    - name: In the items of loop
      debug: msg="{{ item }}"
      loop: ["{{ program }}"]
    - name: Not in those of a lookup
      debug: msg="{{ item }}"
      with_items: ["{{ program }}"]
    - name: In the environment
      command: printenv PROGRAM
      environment: {PROGRAM: "{{ program }}"}
