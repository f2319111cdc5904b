# An empty argument counts as not given.
- hosts: web1
  gather_facts: false
  tasks:
    - command: {cmd: wc -c, chdir: "", creates: "", removes: "", stdin: ""}
    - command: {argv: "echo,a b"}
