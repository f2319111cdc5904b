- name: last
  debug: {msg: last}
  listen: changes
