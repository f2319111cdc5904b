# kup-play: tasks/app-checks.yml
# Checks your own applications. `kup_checks` is a list like app_checks. Each check is repeated until it succeeds, for
# about half a minute. Labels have no passwords of addresses.
- name: Check the list of application checks
  assert:
    that: item.http is defined or item.tcp is defined or item.command is defined
    fail_msg: "app_checks: each check needs http, tcp or command, but one is {{ item }}"
    quiet: true
  loop: "{{ kup_checks }}"
  loop_control:
    label: "{{ item.name | default(item | string | regex_replace('//[^/]*@', '//')) }}"

- name: Check applications over HTTP
  uri:
    url: "{{ item.http }}"
    status_code: "{{ item.status | default(200) }}"
    validate_certs: "{{ item.validate_certs | default(true) }}"
    return_content: true
    timeout: 10
  register: kup_answer
  until: kup_answer is succeeded and (item.contains | default('')) in kup_answer.content | default('')
  retries: 10
  delay: 3
  loop: "{{ kup_checks | selectattr('http', 'defined') | list }}"
  loop_control:
    label: "{{ item.name | default(item.http | regex_replace('//[^/]*@', '//')) }}"
  delegate_to: "{{ item.from | default('localhost') }}"
  become: false
  check_mode: false

- name: Check applications over TCP
  wait_for:
    host: "{{ item.tcp | regex_replace(':[0-9]+$', '') }}"
    port: "{{ item.tcp | regex_search('[0-9]+$') }}"
    timeout: 30
  loop: "{{ kup_checks | selectattr('tcp', 'defined') | list }}"
  loop_control:
    label: "{{ item.name | default(item.tcp) }}"
  delegate_to: "{{ item.from | default('localhost') }}"
  become: false

- name: Check applications with commands
  command: "{{ item.command }}"
  register: kup_answer
  until: kup_answer is succeeded
  retries: 10
  delay: 3
  changed_when: false
  loop: "{{ kup_checks | selectattr('command', 'defined') | list }}"
  loop_control:
    label: "{{ item.name | default(item.command | string | regex_replace('//[^/]*@', '//')) }}"
  delegate_to: "{{ item.from | default('localhost') }}"
  become: false
