- name: "{{ item.arguments.path }} {{ item.more | default({}) | to_json }}"
  community.crypto.x509_certificate: "{{ item.arguments | combine(item.more | default({})) }}"
  check_mode: "{{ item.check | default(false) }}"
  register: certificate
  failed_when: false
- debug:
    msg:
      result: "{{ certificate | dict2items | rejectattr('key', 'in', random) | items2dict }}"
      keys: "{{ certificate.keys() | reject('in', ['exception', 'failed_when_suppressed_exception', 'warnings']) | sort }}"
      after: "{{ certificate.diff.after | default({}) | dict2items | rejectattr('key', 'in', random) | selectattr('key', 'match', shown) | items2dict }}"
  vars:
    random: [diff, serial_number, fingerprints, public_key_data, backup_file, exception, failed_when_suppressed_exception, warnings]
    shown: "{{ '' if item.show | default(false) else '.*identifier' }}"
