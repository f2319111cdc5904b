- name: inner
  debug: {msg: inner}
  listen: changes
