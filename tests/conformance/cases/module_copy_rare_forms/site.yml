# Forms that tests/generated found to differ. The files count, so results are hidden.
- hosts: web1
  gather_facts: false
  vars: {out: "{{ playbook_dir }}/out"}
  no_log: true
  tasks:
    - shell: |
        mkdir -p out/tree/sub out/kept && cd out && echo a >tree/a && echo b >tree/sub/b && ln -s a tree/link
        echo old | tee old replaced >existing && chmod 751 tree/a tree/sub kept && chmod 640 old replaced existing
    - copy: "{{ item }}"
      loop:
        - {content: new, dest: "{{ out }}/old", force: false, mode: "0666"}
        - {content: new, src: "", dest: "{{ out }}/preserved", mode: preserve}
        - {src: "{{ out }}/tree/a", dest: "{{ out }}/created", remote_src: true}
        - {src: "{{ out }}/tree/a", dest: "{{ out }}/replaced", remote_src: true}
        - {src: "{{ out }}/tree/a", dest: "{{ out }}/one/two/", directory_mode: "0750"}
        - {src: "{{ out }}/tree/", dest: "{{ out }}/kept", directory_mode: "0700"}
        - {src: "{{ out }}/tree/", dest: "{{ out }}/remote", remote_src: true, mode: "0711"}
    - file: {src: "{{ out }}/existing", path: "{{ out }}/one", state: hard}
    - file: {path: "{{ out }}/tree", recurse: true, modification_time: "202001020304.05"}
    - debug:
        msg: "{{ lookup('pipe', 'cd ' ~ out ~ '; find * -printf \"%p %y %m\\n\" | sort; date -r tree/sub/b +%Y').splitlines() }}"
      no_log: false
