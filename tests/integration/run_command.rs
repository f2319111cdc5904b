//! `kup-play run` runs one task without a playbook, as `ansible` of ansible-core 2.18 does.

use std::os::unix::fs::symlink;

use crate::support::test::{Test, binary};

fn ad_hoc(arguments: &str) -> Test {
    Test::new()
        .file("hosts", "[web]\na ansible_connection=local\nb ansible_connection=local\n")
        .args("run -i hosts")
        .args(arguments)
}

/// Runs the command and returns the sorted lines of its standard output.
fn lines(test: &Test) -> Vec<String> {
    let mut lines: Vec<_> = test.run().stdout.lines().map(str::to_owned).collect();
    lines.sort();
    lines
}

#[test]
fn ad_hoc_command_prints_output_of_each_host() {
    assert_eq!(
        lines(&ad_hoc("web -a 'echo hello'")),
        ["a | CHANGED | rc=0 >>", "b | CHANGED | rc=0 >>", "hello", "hello"]
    );
}

#[test]
fn ad_hoc_command_exits_with_2_when_task_fails() {
    let test = ad_hoc("a -m shell -a 'exit 3'").code(2);
    assert_eq!(lines(&test), ["a | FAILED | rc=3 >>", "non-zero return code"]);
}

#[test]
fn ad_hoc_arguments_are_pairs_or_json_with_templates() {
    for arguments in ["msg={{ inventory_hostname }}", r#"{"msg": "{{ inventory_hostname }}"}"#] {
        let expected = r#"a | SUCCESS => {    "changed": false,    "msg": "a"}"#;
        assert_eq!(lines(&ad_hoc("a -o -m debug -a").arg(arguments)), [expected]);
    }
}

#[test]
fn ad_hoc_command_lists_hosts() {
    ad_hoc("all:!b --list-hosts").stdout("  hosts (1):\n    a\n").run();
}

#[test]
fn ad_hoc_command_needs_arguments_and_hosts() {
    ad_hoc("a").code(5).stderr_contains("No argument passed to command module").run();
    ad_hoc("nobody -m ping").stderr_contains("No hosts matched, nothing to do").run();
}

#[test]
fn program_acts_as_ansible_when_it_has_that_name() {
    let test = Test::new();
    let ansible = test.path("ansible");
    symlink(binary(), &ansible).expect("cannot create a link");
    let test = test.file("hosts", "a ansible_connection=local\n").program(ansible);
    let output = test.args("a -i hosts -m ping").run();
    assert!(output.stdout.starts_with("a | SUCCESS => {"), "{output}");
}

#[test]
fn playbook_dir_is_an_option_or_a_setting() {
    let test = ad_hoc("a -m debug -a var=playbook_dir");
    let option = test.args("--playbook-dir /nowhere/a");
    option.stdout_contains("\"playbook_dir\": \"/nowhere/a\"").run();
    let setting = test.file("set.cfg", "[defaults]\nplaybook_dir = /nowhere/b\n");
    let setting = setting.env("ANSIBLE_CONFIG", test.path("set.cfg"));
    setting.stdout_contains("\"playbook_dir\": \"/nowhere/b\"").run();
}

#[test]
fn extra_variables_are_refused_when_not_a_mapping() {
    for (value, message) in [
        ("./vars.yml", "Please prepend extra_vars filename './vars.yml' with '@'"),
        ("[1, 2]", "must hold a mapping"),
    ] {
        ad_hoc("a -m ping -e").arg(value).code(5).stderr_contains(message).run();
    }
}

#[test]
fn log_file_has_output_with_its_level() {
    let test = ad_hoc("a:nobody -m ping").env("LOGNAME", "me").env("ANSIBLE_LOG_PATH", "log");
    test.run();
    let log = test.read("log");
    let messages: Vec<_> =
        log.lines().filter_map(|line| Some(line.split_once(" u=me n=ansible ")?.1)).collect();
    assert_eq!(
        messages,
        [
            "WARNING| [WARNING]: Could not match supplied host pattern, ignoring: nobody",
            "INFO| a | SUCCESS => {"
        ]
    );
}
