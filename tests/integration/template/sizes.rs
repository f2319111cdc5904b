//! Values that double at each level are refused, and values that are only large are not.

use kup_play::template::{Settings, Templar, Value};

use super::{Variables, error, node};
use crate::support::test::Test;

/// Returns the variables `v0` to `v40`. In `level`, `@` stands for the previous one.
fn levels(level: &str) -> String {
    let line = |n: usize| format!("v{}: {}\n", n + 1, level.replace('@', &format!("v{n}")));
    format!("v0: [x]\n{}", (0..40).map(line).collect::<String>())
}

#[test]
fn variables_that_double_are_refused_with_their_location() {
    for level in [
        "['{{ @ }}', '{{ @ }}']",
        "{a: '{{ @ }}', b: '{{ @ }}'}",
        "'{{ [@, @] }}'",
        "'{{ (@, @) }}'",
        "'{{ [@] * 2 }}'",
        "'{{ [@] + [@] }}'",
        "'{{ @ ~ @ }}'",
    ] {
        let error = error(&levels(level), "'{{ v40 | to_json }}'");
        assert!(error.message.contains("too large"), "{level}: {error}");
        assert!(error.span.is_some_and(|span| span.line > 10), "{level}");
    }
}

#[test]
fn values_that_double_in_a_template_are_refused() {
    for step in ["[ns.v, ns.v]", "{'a': ns.v, 'b': ns.v}", "[ns.v] * 2"] {
        for result in [
            "ns.v",
            "ns.v | to_json",
            "ns.v | to_yaml",
            "ns.v | string",
            "ns.v ~ ''",
            "[ns.v] | flatten",
            "ns.v | to_paths",
            "{'k': ns.v} | combine({'k': ns.v}, recursive=true)",
            "[].append(ns.v)",
        ] {
            let template = format!(
                "\"{{% set ns = namespace(v=[1]) %}}{{% for _ in range(60) %}}{{% set ns.v = {step} %}}{{% endfor %}}{{{{ {result} }}}}\""
            );
            let error = error("{}", &template);
            assert!(error.message.contains("too large"), "{step}, {result}: {error}");
        }
    }
}

#[test]
fn nested_repetitions_are_refused() {
    let error = error("{}", "'{{ ([[[[0] * 9999] * 9999] * 9999] * 9999) | to_json }}'");
    assert!(error.message.contains("too large"), "{error}");
}

#[test]
fn large_values_are_accepted_when_they_repeat_little() {
    let pod = |_| Value::from(vec![Value::from(1); 100]);
    let file = Value::from("x".repeat(50 << 20));
    let data = vec![("pods".to_owned(), (0..41_000).map(pod).collect()), ("file".to_owned(), file)];
    let scope = std::sync::Arc::new(Variables { file: node("{}"), data }) as _;

    let templar = Templar::new(Settings::default());
    let all = templar.evaluate("[pods, pods, file, file, file]", None, &scope);
    assert_eq!(all.map(|all| all.len()), Ok(Some(5)));
}

#[test]
fn variables_of_5000_hosts_are_accepted() {
    let play = "
- hosts: w1
  gather_facts: false
  vars:
    all: '{{ hostvars | dict2items }}'
    settings: \"{{ groups.all | map('extract', hostvars, 'ports') }}\"
  tasks:
    - assert: {that: all | length == 5000 and settings | flatten | length == 15000}
";
    let test = Test::new().file("group_vars/all.yml", "ports: [1, 2, 3]");
    test.playbook(play).args("-i w[1:5000],").run();
}

fn set_in_a_loop(first: &str, next: &str) -> Test {
    Test::new().playbook(&format!(
        "- hosts: localhost
  gather_facts: false
  vars: {{v: {first}}}
  tasks:
    - set_fact: {{v: \"{{{{ {next} }}}}\"}}
      loop: '{{{{ range(22) }}}}'
"
    ))
}

#[test]
fn fact_that_keeps_doubling_is_refused() {
    for (first, next) in [("[1]", "[v, v]"), ("[1]", "v + v"), ("abcdefgh", "v * 2")] {
        let test = set_in_a_loop(first, next).code(2);
        let output = test.stderr_contains("site.yml:5").run();
        assert_eq!(output.stdout.matches("cannot set 'v': it is too large").count(), 1, "{next}");
    }
}

#[test]
fn registered_result_that_keeps_doubling_is_refused() {
    let play = "
- hosts: localhost
  gather_facts: false
  tasks:
    - debug: {msg: '{{ [last.msg | default(0), last.msg | default(0)] }}'}
      loop: '{{ range(40) }}'
      register: last
";
    let output = Test::new().playbook(play).code(2).run();
    assert_eq!(output.stdout.matches("cannot set 'last': it is too large").count(), 1);
}

fn read_through_hostvars(level: &str) -> Test {
    let level = level.replace('@', "hostvars[inventory_hostname].@");
    let play = "[{hosts: all, gather_facts: false, tasks: [debug: {msg: '{{ v40 }}'}]}]";
    Test::new().file("group_vars/all.yml", levels(&level)).playbook(play).args("-i w1,")
}

#[test]
fn variables_that_double_through_hostvars_are_refused() {
    let test = read_through_hostvars("'{{ [@, @] }}'").code(2);
    test.stdout_contains("it is too large").stderr_contains("all.yml:").run();
}

#[test]
fn long_chain_through_hostvars_is_accepted() {
    read_through_hostvars("'{{ @ }}'").stdout_contains("\"x\"").run();
}

#[test]
fn large_fact_is_accepted_when_it_grows_steadily() {
    set_in_a_loop("''", "v ~ 'x' * 200000").run();
}
