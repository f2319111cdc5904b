# Results of templates are printed, as in the version that ansible_version reports.
- hosts: all
  gather_facts: false
  vars:
    release: v1.30.5
    zone: Etc/UTC
    same: "{{ zone }}"
    raw: !unsafe text
    nothing: null
    options: {proxy: null, site: north}
    settings: "{{ (missing | from_yaml).port | default(6443) }}"
  tasks:
    - set_fact:
        minor: "{{ release.split('.')[1] | int }}"
        found: "{{ release | regex_search('rc.*') }}"
    - debug: msg="{{ [minor == '30', found == '', settings, ansible_version.minor] }}"
    - copy: {dest: "{{ item.name }}", content: text, mode: "{{ item.mode | default(644) }}"}
      loop: [{name: public}, {name: private, mode: 600}]
      no_log: true
    - command: stat -c %a public private
    - shell: echo "[$LITERAL] [$VARIABLE] [$EXPRESSION]"
      environment: {LITERAL: null, VARIABLE: "{{ nothing }}", EXPRESSION: "{{ options.proxy }}"}
      register: printed
    - name: Classes of strings
      debug:
        msg:
          - "{{ zone | type_debug }}"
          - "{{ same | type_debug }}"
          - "{{ options.site | type_debug }}"
          - "{{ item | type_debug }}"
          - "{{ raw | type_debug }}"
          - "{{ printed.stdout | type_debug }}"
          - "{{ rack | type_debug }}"
          - "{{ (zone ~ '/') | type_debug }}"
      loop: [written]
    - name: Filters that take undefined values
      debug:
        msg:
          - "{{ missing | from_yaml_all | default('none') }}"
          - "{{ missing | attr('port') | default('none') }}"
          - "{{ missing | shuffle | default('none') }}"
          - "{{ missing | items | list }}"
          - "{{ true | ternary('chosen', missing) }}"
          - "{{ false | ternary('other', missing) | default('none') }}"
    - name: Variables of a host that are not complete
      debug: msg="{{ [hostvars.w1.partial, hostvars.w1.partial.known] }}"
    - name: An error in a condition ends the loop
      file: path={{ item }} state=touch
      loop: [first, second]
      when: item == 'second' or missing
      ignore_errors: true
    - command: test ! -e second
    - name: Without a default
      debug: msg="{{ missing | from_yaml }}"
