//! Input that would need too much memory or time: the program ends within limits, with an error
//! that names what is too large.

use crate::support::run::Output;
use crate::support::test::Test;

/// Memory of the program in KB (`ulimit -v`).
const MEMORY: u64 = 1 << 20;
/// CPU time in seconds (`ulimit -t`), for a build without optimisation on a slow machine. Unbounded work would take hours.
const WORK: u64 = 120;
/// Time in seconds, for a program that waits for ever.
const TIME: u64 = 600;

/// Runs the command within the limits. It must end by itself, without a panic.
fn run(test: &Test, arguments: &str) -> Output {
    let limits = format!("ulimit -v {MEMORY} && ulimit -t {WORK} && exec timeout -s KILL {TIME}");
    let test = test.program("sh").arg("-c").arg(format!("{limits} kup-play \"$@\"")).arg("sh");
    let output = test.args(arguments).start().end();
    assert!(matches!(output.code, Some(0..=5)), "exit code {:?}: {}", output.code, start(&output));
    assert!(!output.contains("panicked"), "{}", start(&output));
    output
}

/// The first characters of an output that may be large.
fn start(output: &Output) -> String {
    output.to_string().chars().take(2_000).collect()
}

/// Runs the command, which must fail with this message.
fn assert_rejected(test: &Test, arguments: &str, message: &str) -> Output {
    let output = run(test, arguments);
    let is_rejected = !output.is_success() && output.contains(message);
    assert!(is_rejected, "'{message}' is not in {}", start(&output));
    let length = output.to_string().len();
    assert!(length < 100_000, "{length} bytes are printed");
    output
}

fn assert_playbook_rejected(playbook: &str, message: &str) {
    let test = Test::new().file("site.yml", playbook);
    assert_rejected(&test, "-i h1, -c local site.yml", message);
}

/// Runs a play with these variables, which are lines of YAML.
fn assert_variables_rejected(vars: &str, message: &str) {
    assert_playbook_rejected(
        &format!("- hosts: all\n  gather_facts: false\n  vars:\n{vars}\n  tasks: []\n"),
        message,
    );
}

fn assert_template_rejected(template: &str, message: &str) {
    let template = template.replace('\'', "''");
    assert_playbook_rejected(
        &format!(
            "- hosts: all\n  gather_facts: false\n  tasks:\n    - debug:\n        msg: '{template}'\n"
        ),
        message,
    );
}

#[test]
fn multiplying_aliases_are_rejected() {
    let mut vars = "    a: &a [x, x, x, x, x, x, x, x, x]\n".to_owned();
    let mut merged = "    a: &a {x: 1}\n".to_owned();
    for (name, next) in ('a'..='m').zip('b'..='n') {
        let aliases = vec![format!("*{name}"); 9].join(", ");
        vars += &format!("    {next}: &{next} [{aliases}]\n");
        merged += &format!("    {next}: &{next} {{<<: [{aliases}], {next}: [{aliases}]}}\n");
    }
    assert_variables_rejected(&vars, "too many values");
    assert_variables_rejected(&merged, "too many values");
    let long = format!("    a: &a {}\n    b: [{}]\n", "x".repeat(1 << 20), "*a, ".repeat(3_000));
    assert_variables_rejected(&long, "too many values");
    let within: String = (0..150).map(|number| format!("&a{number} [")).collect();
    let items = "1, ".repeat(50_000);
    assert_variables_rejected(
        &format!("    a: {within}{items}{}", "]".repeat(150)),
        "too many values",
    );
}

#[test]
fn deeply_nested_playbooks_and_templates_are_rejected() {
    let many = |text: &str| text.repeat(10_000);
    for (vars, message) in [
        (format!("    a: {}{}", many("["), many("]")), "recursion limit exceeded"),
        (format!("    a: {}", many("[")), "recursion limit exceeded"),
        (format!("    a: {}{}", many("{a: "), many("}")), "nested too deep"),
        (format!("    - {}x", many("- ")), "nested too deep"),
        (format!("    ? {}x", many("? ")), "nested too deep"),
    ] {
        assert_variables_rejected(&vars, message);
    }
    let keys: String = (0..1_000).map(|depth| " ".repeat(depth) + "a:\n").collect();
    assert_playbook_rejected(&keys, "nested too deep");
    for template in [
        many("(") + "1" + &many(")"),
        many("[") + &many("]"),
        many("not ") + "1",
        "1".to_owned() + &many(" + 1"),
        "1".to_owned() + &many(" | int"),
    ] {
        assert_template_rejected(
            &format!("{{{{ {template} }}}}"),
            "the template is nested too deeply",
        );
    }
    assert_template_rejected(&many("{% if 1 %}"), "the template is nested too deeply");
    assert_template_rejected(
        "{{ ('['*10000 ~ ']'*10000) | from_json }}",
        "recursion limit exceeded",
    );
    assert_template_rejected(
        "{{ ('['*10000 ~ ']'*10000) | from_yaml }}",
        "recursion limit exceeded",
    );
    assert_template_rejected("{{ ('- '*10000 ~ 'x') | from_yaml }}", "nested too deep");
}

#[test]
fn deeply_nested_inventories_and_variables_are_rejected() {
    let deep = format!("{{\"all\": {}{}}}", "[".repeat(10_000), "]".repeat(10_000));
    let test = Test::new()
        .file("hosts.json", &deep)
        .file("hosts.ini", format!("h1 x={}\n", "[".repeat(100_000)))
        .file("ok.yml", "- hosts: all\n  tasks: []\n");
    let output = run(&test, "-i hosts.json ok.yml");
    assert!(output.code == Some(4) && output.contains("recursion limit exceeded"), "{output}");
    // A value that is not a literal is a string.
    let output = run(&test, "-i hosts.ini --syntax-check ok.yml");
    assert!(output.is_success(), "{output}");
    let output = run(&test, &format!("-i h1, -e '{deep}' ok.yml"));
    assert!(!output.is_success() && output.contains("recursion limit exceeded"), "{output}");
}

#[test]
fn templates_are_rejected_when_result_is_too_large() {
    for (template, message) in [
        ("{{ range(10**12) | list }}", "range() of 1000000000000 numbers is too large"),
        ("{{ 'x' * 10**12 }}", "the template exceeds the limit"),
        ("{{ [1] * 10**12 }}", "repeated sequence is too large"),
        ("{{ 10**10**10 }}", "unable to calculate"),
        (
            "{% for i in range(1000000) %}{% for j in range(1000000) %}{% endfor %}{% endfor %}",
            "the template exceeds the limit",
        ),
        (
            "{% set ns = namespace(x='x') %}{% for i in range(60) %}{% set ns.x = ns.x ~ ns.x %}{% endfor %}",
            "the template exceeds the limit",
        ),
        ("{% macro m() %}{{ m() }}{% endmacro %}{{ m() }}", "recursion limit exceeded"),
        ("{{ ('a'*40 ~ 'b') is match('(?=(a|aa)+$)x') }}", "Max limit for backtracking"),
        (
            "{{ 'x' | regex_search('(((a{1000}){1000}){1000}){1000}') }}",
            "not a valid regular expression",
        ),
    ] {
        assert_template_rejected(template, message);
    }
}

#[test]
fn template_loops_are_rejected_before_memory_is_full() {
    let numbers = "range(1000000)";
    let line = "x".repeat(2_000);
    for (template, message) in [
        (format!("a{{% for i in {numbers} %}}{line}{{% endfor %}}"), "the result is too large"),
        (
            format!("a{{% for i in {numbers} %}}{{{{ '{line}' }}}}{{% endfor %}}"),
            "the result is too large",
        ),
        (
            format!(
                "{{% set x %}}{{% for i in {numbers} %}}{{{{ '{line}' }}}}{{% endfor %}}{{% endset %}}a"
            ),
            "the template exceeds the limit",
        ),
        (
            format!("{{% set x %}}{{% for i in {numbers} %}}{line}{{% endfor %}}{{% endset %}}a"),
            "the template exceeds the limit",
        ),
    ] {
        assert_template_rejected(&template, message);
    }
}

#[test]
fn multiplying_and_recursive_variables_are_rejected() {
    let text = |value: &str| format!("    v0: {value}\n");
    let play = |vars: &str| {
        format!(
            "- hosts: all\n  gather_facts: false\n  vars:\n{vars}  tasks: [debug: {{msg: '{{{{ v30 }}}}'}}]\n"
        )
    };
    let chain = |first: &str, next: &dyn Fn(usize) -> String| {
        let rest: String = (1..=30)
            .map(|number| format!("    v{number}: \"{{{{ {} }}}}\"\n", next(number - 1)))
            .collect();
        play(&(text(first) + &rest))
    };
    assert_playbook_rejected(
        &chain("xxxxxxxx", &|n| format!("v{n} ~ v{n} ~ v{n}")),
        "the result is too large",
    );
    assert_playbook_rejected(
        &chain("\"{{ v30 }}\"", &|n| format!("v{n} ~ 1")),
        "recursive loop detected in template",
    );
    // A variable that is used twice is evaluated once.
    let test = Test::new().file("site.yml", chain("1", &|n| format!("v{n} and v{n}")));
    let output = run(&test, "-i h1, -c local site.yml");
    assert!(output.is_success(), "{output}");
}

#[test]
fn files_of_100_megabytes_are_rejected() {
    let lines = |line: &str| line.repeat((100 << 20) / line.len());
    let test = Test::new()
        .file("ok.yml", "- hosts: all\n  tasks: []\n")
        .file("big.yml", "- hosts: all\n  tasks:\n".to_owned() + &lines("  - ping:\n"))
        .file("big.ini", "[g]\n".to_owned() + &lines("host x=1\n"));
    for arguments in [
        "-i h1, big.yml",
        "-i big.ini ok.yml",
        // Its size is 0 in the file system.
        "-i /dev/zero ok.yml",
        "-i h1, -e @/dev/zero ok.yml",
        "-i h1, -e @big.yml ok.yml",
    ] {
        assert_rejected(&test, arguments, "is larger than 32 MB");
    }
}

#[test]
fn endless_lines_and_ranges_are_rejected() {
    let long = "x".repeat(5 << 20);
    let many: String = (0..100).map(|number| format!("h{number}-[1:100000]\n")).collect();
    let test = Test::new()
        .file("ok.yml", "- hosts: all\n  tasks: []\n")
        .file("line.yml", format!("- hosts: all\n  vars:\n    a: \"{long}\n"))
        .file("line.ini", format!("[g]\nhost {long}\n"))
        .file("ranges", "[g]\n".to_owned() + &"h[1:100000]-[1:100000]\n".repeat(9))
        .file("many", "[g]\n".to_owned() + &many);
    for (arguments, message) in [
        ("-i h1, line.yml", "found unexpected end of stream"),
        ("-i line.ini ok.yml", "it is longer than"),
        ("-i ranges ok.yml", "more than 100000 hosts"),
        ("-i many ok.yml", "cannot add more hosts: the limit is 500000"),
        ("-i h[0:999999999999], ok.yml", "more than 100000 hosts"),
    ] {
        let output = assert_rejected(&test, arguments, message);
        let length = output.to_string().len();
        assert!(length < 20_000, "{arguments}: {length} bytes are printed");
    }
}

#[test]
fn thousands_of_mistakes_are_reported_in_time() {
    let twice: String = (0..20_000).map(|number| format!("    k: {number}\n")).collect();
    let twice = format!("- hosts: all\n  gather_facts: false\n  vars:\n{twice}  tasks: []\n");
    let shallow = "    k: [\n  1]\n".repeat(20_000);
    let shallow = format!("- hosts: all\n  vars:\n{shallow}");
    let test = Test::new().file("twice.yml", twice).file("shallow.yml", shallow);
    let output = run(&test, "-i h1, -c local twice.yml");
    assert!(output.is_success() && output.contains("duplicate"), "{}", start(&output));
    let output = run(&test, "-i h1, --syntax-check shallow.yml");
    let is_rejected = output.code == Some(4) && output.contains("invalid indentation");
    assert!(is_rejected, "{}", start(&output));
}

#[test]
fn unclosed_syntax_never_panics() {
    let test = Test::new();
    let opening = [
        "[",
        "{",
        "'",
        "\"",
        "|",
        ">",
        "&",
        "*",
        "!",
        "!!",
        "? ",
        "- ",
        "%",
        "@",
        "`",
        "<<",
        "{{",
        "{%",
        "{#",
        "{{ a[",
        "{{ f(",
        "{{ '",
        "{{ \"",
        "{% if",
        "{% raw %}",
        "{% for x in",
        "{% set x %}",
        "{% macro f(",
    ];
    for open in opening {
        for text in [
            open.to_owned(),
            format!("- hosts: {open}"),
            format!("- hosts: all\n  tasks:\n    - debug: msg={open}"),
            format!(
                "- hosts: all\n  tasks:\n    - debug:\n        msg: 'x {}",
                open.replace('\'', "''")
            ),
            format!(
                "- hosts: all\n  tasks:\n    - debug:\n        msg: 'x {}'\n",
                open.replace('\'', "''")
            ),
        ] {
            run(&test.file("site.yml", text), "-i h1, -c local site.yml");
        }
    }
}

#[test]
fn manifests_beyond_a_limit_are_named() {
    let head = "apiVersion: policy/v1beta1\nkind: PodDisruptionBudget\n";
    let aliases = format!("s: &s {}\nl: [{}]\n", "x".repeat(100_000), "*s,".repeat(50_000));
    for (rest, message) in [
        (aliases.clone(), "too many values"),
        (format!("{aliases}name: {{{{ .name }}}}\n"), "it is a template"),
        (format!("spec: {}{}\n", "[".repeat(100_000), "]".repeat(100_000)), "cannot read a.yaml"),
        (format!("spec: [{}]\n", "0,".repeat(4_000_001)), "the limit of 4000000 values"),
    ] {
        let test = Test::new().file("a.yaml", format!("{head}{rest}"));
        assert_rejected(&test, "deprecations a.yaml", message);
    }
}

#[test]
fn endless_files_and_programs_are_rejected() {
    let limit = "exceeds the limit of 64 MiB";
    let test = Test::new().executable("endless", "#!/bin/sh\ncat /dev/zero\n");
    let test = test.file("site.yml", "- hosts: all\n  gather_facts: false\n  tasks: []\n");
    std::fs::File::create(test.path("large"))
        .and_then(|file| file.set_len(2 << 30))
        .expect("a sparse file");
    for arguments in [
        "deprecations /dev/zero",
        "inventory -i endless --list",
        "inventory -i cluster:large --list",
        "-i a, site.yml --vault-password-file /dev/zero",
        "-i a, site.yml --vault-password-file endless",
        "-i a, site.yml --become-password-file /dev/zero",
        "-i a, site.yml --connection-password-file endless",
    ] {
        assert_rejected(&test, arguments, limit);
    }
    let (endless, large) = (test.path("endless"), test.path("large"));
    assert_rejected(&test.env("KUBECONFIG", &large), "inventory -i cluster: --list", limit);
    for (lookup, path) in
        [("pipe", &endless), ("lines", &endless), ("file", &large), ("template", &large)]
    {
        assert_template_rejected(
            &format!("{{{{ lookup('{lookup}', '{}') }}}}", path.display()),
            limit,
        );
    }
}

#[test]
fn values_that_grow_in_a_loop_are_rejected() {
    for (statement, message) in [
        ("set ns.a = ns.a + ns.a", "the limit of 4000000 items"),
        ("set _ = ns.a.extend(ns.a)", "the limit of 4000000 items"),
        ("set ns.a = [ns.a]", "nested too deeply"),
        ("set ns.a = [1, 2, 3, 4, 5, ns.a]", "nested too deeply"),
        ("set ns.a = {'a': ns.a}", "nested too deeply"),
        ("set ns.a = (ns.a, ns.a)", "nested too deeply"),
        ("set ns.a = namespace(a=ns.a)", "nested too deeply"),
        ("set ns.a = ns.a | batch(1) | list", "nested too deeply"),
    ] {
        let grow = format!("{{% for i in range(500000) %}}{{% {statement} %}}{{% endfor %}}");
        assert_template_rejected(&format!("{{% set ns = namespace(a=[1]) %}}{grow}"), message);
    }
}

#[test]
fn branches_of_a_condition_are_limited() {
    let template =
        |count| format!("{{% if false %}}{}{{% endif %}}", "{% elif false %}".repeat(count));
    assert_template_rejected(&template(10_000), "nested too deeply");
    let playbook = format!(
        "- hosts: all\n  gather_facts: false\n  tasks:\n    - debug: {{msg: '{}'}}\n",
        template(1_000)
    );
    assert!(run(&Test::new().file("site.yml", playbook), "-i h1, -c local site.yml").is_success());
}

#[test]
fn template_that_looks_itself_up_fails_its_task() {
    let playbook = "- hosts: all
  gather_facts: false
  vars: {again: \"{{ lookup('template', 'a.j2') }}\"}
  tasks:
    - block: [debug: {var: again}]
      always: [debug: {msg: cleaned up}]
";
    for template in ["{{ lookup('template', 'a.j2') }}", "{% include 'b.j2' %}", "{{ again }}"] {
        let test = Test::new().file("site.yml", playbook).file("a.j2", template);
        let test = test.file("b.j2", "{{ query('template', 'a.j2') }}");
        let output = assert_rejected(&test, "-i h1, -c local site.yml", "recursion limit exceeded");
        assert!(output.contains("cleaned up"), "{}", start(&output));
    }
}

#[test]
fn item_of_a_loop_does_not_copy_the_variables_of_the_others() {
    let many: String = (0..100_000).map(|index| format!("m{index}: 1\n")).collect();
    let playbook = "- hosts: all
  gather_facts: false
  tasks:
    - include_vars: '{{ item }}'
      loop: \"{{ ['many.yml'] + ['one.yml'] * 2000 }}\"
      no_log: true
";
    let test =
        Test::new().file("many.yml", many).file("one.yml", "a: 1\n").file("site.yml", playbook);
    assert!(run(&test, "-i h1, -c local site.yml").is_success());
}

#[test]
fn new_variable_does_not_copy_the_others() {
    // With a copy for each task, the run needs several times the limit of CPU time.
    let many: String = (0..100_000).map(|index| format!("m{index}: 1\n")).collect();
    let tasks: String = (0..2_000)
        .map(|index| format!("    - include_vars: {{file: one.yml, name: v{index}}}\n"))
        .collect();
    let playbook = format!(
        "- hosts: all\n  gather_facts: false\n  tasks:\n    - include_vars: many.yml\n{tasks}"
    );
    let test =
        Test::new().file("many.yml", many).file("one.yml", "a: 1\n").file("site.yml", playbook);
    assert!(run(&test, "-i h1, -c local site.yml").is_success());
}

#[test]
fn imports_that_double_at_each_level_are_rejected() {
    let play = "- {hosts: localhost, gather_facts: false, tasks: [import_tasks: 0.yml]}\n";
    let test = Test::new().file("site.yml", play).file("30.yml", "- ping:\n");
    let test = (0..30).fold(test, |test, level| {
        let import = format!("- import_tasks: {}.yml\n", level + 1);
        test.file(&format!("{level}.yml"), import.repeat(2))
    });
    assert_rejected(&test, "site.yml", "more than 50000 imports");
}
