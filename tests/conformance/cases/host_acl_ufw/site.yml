- hosts: web1
  gather_facts: false
  environment: {PATH: /usr/sbin:/usr/bin}
  tasks:
    - shell: install -d -m 755 /srv/d; install -m 644 /dev/null /srv/d/f
    - ansible.posix.acl: {path: /srv/d, etype: user, entity: daemon, permissions: rx, state: present, recursive: true}
    - ansible.posix.acl: {path: /srv/d, etype: user, entity: daemon, permissions: rx, state: present, recursive: true}
    - ansible.posix.acl: {path: /srv/d, entry: "default:group:staff:rwx", state: present}
    - ansible.posix.acl: {path: /srv/d/f, etype: user, entity: daemon, permissions: rw, state: present}
      check_mode: true
    - ansible.posix.acl: {path: /srv/d/f, etype: user, entity: daemon, state: absent}
    - ansible.posix.acl: {path: /srv/d}
    - community.general.ufw: {rule: allow, port: 22, proto: tcp}
      check_mode: true
    - community.general.ufw: {rule: allow, port: 22, proto: tcp}
    - community.general.ufw: {rule: allow, port: 22, proto: tcp}
    - community.general.ufw: {rule: deny, src: 192.0.2.0/24, insert: 1}
      check_mode: true
    - community.general.ufw: {rule: deny, src: 192.0.2.0/24, insert: 1}
    - community.general.ufw: {rule: allow, port: 22, proto: tcp, delete: true}
    - community.general.ufw: {state: enabled}
      check_mode: true
    - command: ufw show added
