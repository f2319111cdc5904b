- name: "{{ item.arguments | combine(item.more | default({})) | to_json }}"
  community.crypto.openssl_privatekey: "{{ item.arguments | combine(item.more | default({})) }}"
  check_mode: "{{ item.check | default(false) }}"
  register: key
  failed_when: false
- shell: test ! -f {{ item.arguments.path }} || { stat -c %a {{ item.arguments.path }}; grep -Eo '^(-+BEGIN|Proc|DEK)[^,]*' {{ item.arguments.path }}; }
  register: file
- debug:
    msg:
      result: "{{ key | dict2items | rejectattr('key', 'in', random) | items2dict }}"
      keys: "{{ key.keys() | reject('in', ['exception', 'failed_when_suppressed_exception', 'warnings']) | sort }}"
      has_fingerprint: "{{ key.fingerprint.sha256 is defined }}"
      is_new: "{{ key.diff.before.public_key | default('') != key.diff.after.public_key | default('') }}"
      after: "{{ key.diff.after | default({}) | dict2items | rejectattr('key', 'match', 'public') | items2dict }}"
      file: "{{ file.stdout_lines }}"
  vars:
    random: [diff, fingerprint, privatekey, backup_file, exception, failed_when_suppressed_exception, warnings]
