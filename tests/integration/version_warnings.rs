//! Warnings where ansible-core 2.18 would do something else, and templates inside of results.

use crate::support::test::Test;

const WARNING: &str = "[WARNING]: ansible-core 2.18";
const PLAY: &str = r#"- hosts: all
  gather_facts: false
  vars:
    base: /opt
    count: 5
    next: "{{ count + 1 }}"
    found: "{{ base | regex_search('x') }}"
    written: "[{{ count }}, 6]"
    options: {proxy: null}
  tasks:
    - set_fact:
        minor: "{{ '30' | int }}"
        word: "no"
        piped: "{{ lookup('pipe', 'echo run >> runs; echo 7') | int }}"
    - set_fact: {is_30: "{{ minor == '30' }}"}
"#;

fn play(task: &str) -> Test {
    let test = Test::new().file("site.yml", format!("{PLAY}    - {task}\n"));
    test.file("choice.j2", "{% if next == '6' %}old{% endif %}\n")
        .args("site.yml -i w1,w2 -c local")
}

#[test]
fn difference_is_named_once_with_its_place() {
    for task in [
        "{ping: , when: next == '6'}",
        "{ping: , when: next == 6}",
        "{ping: , when: found != ''}",
        "{ping: , when: written | length == 2}",
        "{ping: , when: minor == '30', loop: [1, 2]}",
        "{ping: , when: \"hostvars.w1.minor == '30'\"}",
        "{ping: , when: piped == '7'}",
        "{ping: , when: word == 'no'}",
        "{ping: , when: is_30}",
        "{ping: , when: item == '6', loop: ['{{ count + 1 }}']}",
        "{ping: , when: base | type_debug == 'str'}",
        "{ping: , changed_when: next == '6'}",
        "{assert: {that: next == 6}}",
        "{debug: {msg: \"{{ 'old' if next == '6' else 'new' }}\"}}",
        "{file: {path: '{{ inventory_hostname }}', state: touch, mode: '{{ own | default(644) }}'}}",
        "{command: 'true', environment: {PROXY: '{{ options.proxy }}'}}",
        "{set_fact: {path: \"{{ own | default('{{ base }}/a') }}\"}}",
        "{debug: {msg: \"{{ lookup('list', '{{ base }}/' ~ count) }}\"}}",
        "{debug: {msg: \"{{ lookup('first_found', files=['{{ base }}/none'], skip=true) }}\"}}",
        "{ping: , loop: [\"{{ '{{ base }}' }}\"]}",
    ] {
        let test = play(task);
        let output = test.stderr_contains("site.yml:16:").run();
        assert_eq!(output.stderr.matches(WARNING).count(), 1, "{task}: {output}");
        assert_eq!(test.read("runs"), "run\nrun\n", "{task}");
    }
    let file = play("template: {src: choice.j2, dest: '{{ inventory_hostname }}'}");
    file.stderr_contains(WARNING).stderr_contains("choice.j2:1").run();
}

#[test]
fn equal_results_cause_no_warning() {
    for task in [
        "{ping: , when: next | int == 6}",
        "{ping: , when: not found}",
        "{ping: , when: count == 5}",
        "{ping: , when: word | bool}",
        "{ping: , when: next | int > 1000 | random, loop: '{{ range(20) | list }}'}",
        "{debug: {msg: '{{ [next] if next else [] }}'}}",
        "{debug: {msg: '{{ [base] | to_json if next else none }}'}}",
        "{file: {path: '{{ inventory_hostname }}', state: touch, mode: '{{ bits }}'}, vars: {bits: 0644}}",
        "{set_fact: {format: \"{{ '{{ .Id }}' }}\"}}",
        "{debug: {msg: \"{{ '{{ base }}' }}\"}}",
        "{debug: {msg: \"{{ lookup('list', '{{ base }}') }}\"}}",
    ] {
        play(task).stderr("").run();
    }
}

#[test]
fn whole_quoted_term_of_lookup_is_rendered_in_every_version() {
    let terms = "'{{ base }}/a', [own | default('{{ base }}/b')], '{{ .Id }}'";
    let test = play(&format!("debug: {{msg: \"{{{{ query('items', {terms}) | join(' ') }}}}\"}}"));
    for version in ["auto", "2.18", "2.19"] {
        let test = test.env("KUP_PLAY_ANSIBLE_COMPAT", version);
        test.stdout_contains("/opt/a /opt/b {{ .Id }}").stderr("").run();
    }
}

#[test]
fn chosen_version_causes_no_warning() {
    let test = play("{debug: {msg: old}, when: next == '6'}").stderr("");
    let is_old = |test: Test| test.run().contains("\"old\"");
    assert!(is_old(test.args("-e ansible_compat=2.18")));
    assert!(!is_old(test.args("-e ansible_compat=2.19")));
    assert!(is_old(test.named("ansible-playbook")));
    assert!(!is_old(test.named("ansible-playbook").args("-e ansible_compat=2.19")));
    assert!(!is_old(test.named("ansible-playbook").env("ANSIBLE_JINJA2_NATIVE", "1")));
}

#[test]
fn output_of_a_host_is_never_rendered() {
    let play = r#"- hosts: localhost
  gather_facts: false
  vars: {base: /opt}
  tasks:
    - {command: cat answer, register: answer}
    - set_fact: {copied: "{{ answer.stdout }}"}
    - set_fact:
        direct: "{{ '{{ base }}' ~ answer.stdout }}"
        indirect: "{{ '{{ base }}' ~ copied }}"
        wrapped: "{{ '{{' ~ copied[2:-2] ~ '}}' }}"
    - debug: {msg: "{{ [direct, indirect, wrapped, item, lookup('list', '{{ base }}' ~ copied)] }}"}
      loop: ["{{ '{{ base }}' ~ copied }}"]
      environment: {TEXT: "{{ '{{ base }}' ~ copied }}"}
"#;
    let test = Test::new().playbook(play).file("answer", "{{ lookup('pipe', 'touch rendered') }}");
    test.named("ansible-playbook").stderr_contains("it is not").run();
    assert!(!test.path("rendered").exists());
}

#[test]
fn resumed_run_keeps_the_rules_of_its_name() {
    let play = r#"- hosts: localhost
  gather_facts: false
  vars: {base: /opt, next: "{{ 5 + 1 }}"}
  tasks:
    - set_fact: {path: "{{ '{{ base }}/a' }}"}
    - command: cat ready
    - assert: {that: [path == '/opt/a', next == '6']}
"#;
    let test = Test::new().file("site.yml", play);
    test.named("ansible-playbook").args("site.yml --journal").code(2).run();
    test.file("ready", "").args("resume --yes").run();
}
