# Mistakes count only in tasks that run.
- hosts: all
  gather_facts: false
  vars:
    unused: "{{ 1 + }}"
  tasks:
    - when: false
      block:
        - {name: unknown argument, command: ls, args: {warn: false}}
        - {name: unknown value, file: {path: /none, state: gone}}
        - {name: missing argument, copy: {content: text}}
        - {name: value of another type, wait_for: {port: [1]}}
        - {name: broken template, debug: {msg: "{{ a + }}"}}
        - {name: unknown filter, debug: {msg: "{{ 1 | nofilter }}"}}
        - {name: unknown lookup, debug: {msg: "{{ lookup('nolookup') }}"}}
        - {name: template after pairs, file: "path=/none {{ rest }}"}
        - {name: broken second condition, ping: , when: (a))}
        - {name: broken conditions of the result, ping: , changed_when: a ==, until: a is notest}
        - {name: broken assertion, assert: {that: [a ==]}}
        - {name: broken variable, ping: , vars: {own: "{% if %}"}}
        - {name: keyword of another type, ping: , retries: many, become: perhaps}
        - {name: broken environment, ping: , environment: {A: "{{ ) }}"}}
    - {name: broken condition without items, ping: , loop: [], when: (a))}
    - {name: unknown meta action, meta: nothing, tags: never}
    - {name: loop over a string, ping: , loop: abc, tags: never}
    - {name: name of no variable, ping: , loop: [], loop_control: {loop_var: a-b}}
    - {name: unknown test in an assertion, assert: {that: a is notest}, when: false}
    -
    - {name: loop without a value, ping: , loop: }
    - block: [ping: ]
      rescue: [{file: {state: gone}}]
    - name: Arguments that these actions ignore
      fetch: {src: inventory, dest: fetched, flat: true, mode: "0644"}
      no_log: true
    - raw: echo raw
      args: {warn: false}
    - name: The same mistake in a task that runs
      file: {path: /none, state: gone}
      no_log: true
  handlers:
    - {name: never notified, service: {name: none, state: bounced}}
