- name: show
  debug: {msg: "{{ colour }}"}
