- name: outer
  debug: {msg: outer}
  listen: changes
