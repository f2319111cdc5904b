- hosts: web1
  gather_facts: false
  tasks:
    - shell: printf 'half\rdone\r\n\fnext\n'; printf 'a\r\r\nb' >&2
      register: out
    - debug: {msg: "{{ [out.stdout_lines, out.stderr_lines] }}"}
