- name: While firewalld is stopped
  hosts: web1
  gather_facts: false
  ignore_errors: true
  tasks:
    - ansible.posix.firewalld: {service: https, state: enabled, permanent: true}
      check_mode: true
    - ansible.posix.firewalld: {service: https, state: enabled, permanent: true}
    - ansible.posix.firewalld: {service: https, state: enabled, permanent: true, offline: true, immediate: true}
    - ansible.posix.firewalld: {service: dhcpv6-client, state: disabled, permanent: true, offline: true}
    - ansible.posix.firewalld: {port: 2379-2380/tcp, state: enabled, permanent: true, zone: internal}
    - ansible.posix.firewalld: {interface: eth7, state: enabled, permanent: true, zone: internal}
    - ansible.posix.firewalld: {zone: nodes, state: present, permanent: true}
    - ansible.posix.firewalld: {service: http, state: enabled}
    - ansible.posix.firewalld: {service: http, state: enabled, offline: true}
    - ansible.posix.firewalld: {service: http, state: enabled, permanent: true, immediate: true}
    - shell: firewalld --nopid --log-target file >/dev/null 2>&1; timeout 60 sh -c 'until firewall-cmd -q --state; do sleep 1; done'

- name: While it runs
  hosts: web1
  gather_facts: false
  ignore_errors: true
  vars:
    rule: rule family=ipv4 source address=192.0.2.7 service name=ftp accept
  tasks:
    - ansible.posix.firewalld: {service: https, state: enabled}
    - ansible.posix.firewalld: {service: http, state: enabled}
      check_mode: true
    - ansible.posix.firewalld: {service: http, state: enabled, timeout: 3000}
    - ansible.posix.firewalld: {service: http, state: enabled, permanent: true, immediate: true}
    - ansible.posix.firewalld: {service: http, state: enabled, permanent: true, immediate: true}
      check_mode: true
    - ansible.posix.firewalld: {service: https, state: disabled, permanent: true}
    - ansible.posix.firewalld: {service: nothing, state: disabled, permanent: true, immediate: true}
    - ansible.posix.firewalld: {port: 6443/tcp, state: enabled, permanent: true, immediate: true, offline: true}
    - ansible.posix.firewalld: {port: 2380/tcp, state: enabled, zone: internal}
    - ansible.posix.firewalld: {protocol: ospf, state: enabled}
    - ansible.posix.firewalld: {icmp_block: echo-request, state: enabled, zone: nodes}
    - ansible.posix.firewalld: {icmp_block_inversion: true, state: enabled, zone: nodes, permanent: true}
    - ansible.posix.firewalld: {icmp_block_inversion: false, state: enabled, zone: nodes, permanent: true}
    - ansible.posix.firewalld: {masquerade: true, state: enabled, permanent: true, immediate: true}
    - ansible.posix.firewalld: {masquerade: true, state: disabled}
    - ansible.posix.firewalld: {forward: true, state: enabled}
    - ansible.posix.firewalld: {source: 192.0.2.0/24, state: enabled, zone: nodes, permanent: true, immediate: true}
    - ansible.posix.firewalld: {source: 192.0.2.0/24, state: disabled, zone: nodes}
    - ansible.posix.firewalld: {interface: eth7, state: enabled, zone: nodes, permanent: true, immediate: true}
    - ansible.posix.firewalld: {interface: eth7, state: disabled, zone: nodes}
    - ansible.posix.firewalld: {rich_rule: "{{ rule }}", state: enabled, permanent: true, immediate: true}
    - ansible.posix.firewalld: {rich_rule: "{{ rule }}", state: enabled, permanent: true, immediate: true}
    - ansible.posix.firewalld: {port_forward: [{port: 443, proto: tcp, toport: 8443}], state: enabled}
    - ansible.posix.firewalld: {port_forward: [{port: 443, proto: tcp, toport: 8443}], state: enabled}
    - ansible.posix.firewalld:
        {port_forward: [{port: 53, proto: udp, toport: 5353, toaddr: 192.0.2.9}], state: enabled, permanent: true}
    - ansible.posix.firewalld: {zone: nodes, target: "%%REJECT%%", state: present, permanent: true}
    - ansible.posix.firewalld: {zone: nodes, target: "%%REJECT%%", state: enabled, permanent: true}
    - ansible.posix.firewalld: {zone: nodes, target: DROP, state: absent, permanent: true}
    - ansible.posix.firewalld: {zone: drop, target: DROP, state: disabled, permanent: true}
    - ansible.posix.firewalld: {zone: spare, state: present, permanent: true}
    - ansible.posix.firewalld: {zone: spare, state: present, permanent: true}
    - ansible.posix.firewalld: {zone: spare, state: absent, permanent: true}
    - ansible.posix.firewalld: {state: enabled}

- name: Mistakes
  hosts: web1
  gather_facts: false
  ignore_errors: true
  tasks:
    - ansible.posix.firewalld: {zone: spare, state: present}
    - ansible.posix.firewalld: {zone: nodes, target: DROP, state: present, permanent: true, immediate: true}
    - ansible.posix.firewalld: {target: DROP, state: present, permanent: true}
    - ansible.posix.firewalld: {interface: eth7, state: enabled}
    - ansible.posix.firewalld: {service: ssh, state: absent, permanent: true}
    - ansible.posix.firewalld: {service: ftp, port: 21/tcp, state: enabled}
    - ansible.posix.firewalld: {port: 21, state: enabled}
    - ansible.posix.firewalld: {service: nothing, state: enabled}
    - ansible.posix.firewalld: {service: nothing, state: enabled, permanent: true}
    - ansible.posix.firewalld: {service: ftp, zone: nowhere, state: enabled}
    - shell: for zone in public internal nodes drop; do firewall-cmd --info-zone $zone; firewall-cmd --permanent --info-zone $zone; done
