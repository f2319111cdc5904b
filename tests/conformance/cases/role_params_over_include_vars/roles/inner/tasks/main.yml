- debug: {msg: "{{ colour }}"}
  changed_when: true
  notify: show
