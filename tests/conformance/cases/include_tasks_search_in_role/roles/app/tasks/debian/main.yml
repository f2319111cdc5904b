- include_tasks: "{{ item }}.yml"
  loop: [install, configure, start]
