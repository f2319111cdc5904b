# Forms that tests/generated found to differ. Each task edits a file of its own.
- hosts: web1
  gather_facts: false
  no_log: true
  tasks:
    - shell: printf 'one\ntwo\nport = 22' | tee a b c d e f
    - lineinfile: {path: a, line: "ended\n"}
    - lineinfile: {path: b, line: new, insertbefore: ""}
    - lineinfile: {path: c, line: port = 22, insertafter: ^one, firstmatch: true}
    - blockinfile: {path: d, state: absent}
    - replace: {path: e, regexp: "o*", replace: x}
    - replace: {path: f, regexp: o, replace: x, after: one, before: ""}
    - debug: {msg: "{{ lookup('file', item, rstrip=false) }}"}
      loop: [a, b, c, d, e, f]
      no_log: false
