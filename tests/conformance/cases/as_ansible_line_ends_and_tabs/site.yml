- hosts: all
  gather_facts: false
  vars:
    single: 'one
	two

		three'
    double: "one
	\ttwo"
  tasks:
    - debug: msg="{{ [single, double] }}"
    - template: {src: "{{ item.0 }}.j2", dest: "{{ item.0 }}-{{ item.1 | length }}", newline_sequence: "{{ item.1 }}"}
      loop: "{{ ['windows', 'unix', 'mixed'] | product(ends) }}"
      vars: {ends: ["\n", "\r\n"]}
      no_log: true
    - command: od -An -c {{ item }}
      loop: [windows-1, windows-2, unix-1, unix-2, mixed-1, mixed-2]
