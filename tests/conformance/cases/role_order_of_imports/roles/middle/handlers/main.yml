- name: middle
  debug: {msg: middle}
  listen: changes
