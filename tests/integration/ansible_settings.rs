//! Each setting, keyword and option of the installed ansible-core works, cannot change a run, or causes a warning.

use std::collections::BTreeMap;
use std::path::Path;

use kup_play::settings::Config;
use kup_play::settings::unused::{HARMLESS, IGNORED};
use serde::Deserialize;

use crate::support::test::Test;

/// Variables of Ansible's plugins that are obeyed, without `ansible_`.
const VARIABLES: &str = "async_dir become_exe become_flags become_pass become_password become_user facts_modules host \
    host_key_checking password port private_key_file python_interpreter ssh_args ssh_common_args ssh_executable ssh_extra_args \
    ssh_host ssh_host_key_checking ssh_pass ssh_password ssh_port ssh_private_key_file ssh_retries ssh_timeout ssh_user su_exe \
    su_flags su_pass su_user sudo_exe sudo_flags sudo_pass sudo_user user inventory_hostname";
const PING: &str = "- {hosts: all, gather_facts: false, tasks: [ping: ]}\n";

#[derive(Deserialize)]
struct Lists {
    settings: Vec<String>,
    /// Keywords by their level.
    keywords: BTreeMap<String, Vec<String>>,
    /// Options by their program.
    options: BTreeMap<String, Vec<String>>,
}

fn lists() -> Lists {
    let python = Test::new().file("lists.py", include_str!("ansible_settings.py"));
    let printed = python.with_ansible().program("python3").arg("lists.py").run().stdout;
    serde_json::from_str(&printed).expect("lists as JSON")
}

fn ping() -> Test {
    Test::new().file("site.yml", PING).args("site.yml -i w1, -c local")
}

/// Returns a run with these settings and variables.
fn with_settings<'a>(settings: impl IntoIterator<Item = (&'a str, &'a str)>) -> Test {
    let (mut test, mut file) = (ping(), String::new());
    for (name, value) in settings {
        match name.split_once('.') {
            Some((section, key)) => file += &format!("[{section}]\n{key} = {value}\n"),
            None if name.starts_with("ansible_") => {
                test = test.arg("-e").arg(format!("{name}={value}"));
            }
            None => test = test.env(name, value),
        }
    }
    test.file("ansible.cfg", file)
}

#[test]
fn every_setting_has_a_class() {
    let works = |name: &str| {
        let is_obeyed = |description: &str| !description.starts_with("Accepted for compatibility");
        Config::entries().iter().any(|entry| entry.has_name(name) && is_obeyed(entry.description))
            || VARIABLES.split(' ').any(|known| known == name.trim_start_matches("ansible_"))
    };
    let settings = lists().settings;
    assert!(settings.len() > 500, "{settings:?}");
    let is_unclear = |name: &&String| {
        let is_harmless = HARMLESS.iter().any(|harmless| harmless.has(name));
        let warns = IGNORED.iter().any(|ignored| ignored.names().any(|known| known == *name));
        [works(name), is_harmless, warns].into_iter().filter(|is_it| *is_it).count() != 1
    };
    let unclear: Vec<_> = settings.iter().filter(is_unclear).collect();
    assert!(unclear.is_empty(), "not in exactly one class of src/runner/settings: {unclear:?}");
}

#[test]
fn ignored_settings_cause_a_warning_unless_they_are_usual() {
    let names =
        || IGNORED.iter().flat_map(|ignored| ignored.names().map(move |name| (name, ignored)));
    let unusual = |usual: &str| if usual.starts_with("true") { "false" } else { "true" };
    let output =
        with_settings(names().map(|(name, it)| (name, unusual(it.usual)))).run().unwrapped();
    for (name, _) in names() {
        let expected = match name.split_once('.') {
            Some((_, key)) => format!("{key} in "),
            None => format!("{name} has no effect"),
        };
        assert!(output.contains(&expected), "no warning about {name}: {output}");
    }
    let usual = names().filter(|(name, it)| !name.starts_with("ansible_") && !it.usual.is_empty());
    with_settings(usual.filter_map(|(name, it)| Some((name, it.usual.split(' ').next()?))))
        .stderr("")
        .run();
}

#[test]
fn harmless_settings_cause_no_warning() {
    let names = HARMLESS.iter().flat_map(|harmless| harmless.names.split(' '));
    with_settings(names.filter(|name| !name.ends_with('*')).map(|name| (name, "1")))
        .stderr("")
        .run();
}

#[test]
fn ignored_variable_of_a_host_or_task_causes_a_warning() {
    let play = "- {hosts: all, gather_facts: false, tasks: [{ping: , vars: {ansible_shell_type: fish}}]}\n";
    let test = Test::new().playbook(play).file("hosts", "w1 ansible_paramiko_port=2222\n");
    let test = test.args("-i hosts -c local").stderr_contains("ansible_shell_type has no effect");
    test.stderr_contains("ansible_paramiko_port has no effect").run();
}

/// Returns the text of all playbooks below a directory.
fn playbooks(directory: &Path) -> String {
    let paths = directory.read_dir().expect("a directory").flatten().map(|entry| entry.path());
    let text = |path: &Path| match path.extension() {
        _ if path.is_dir() && !path.is_symlink() => playbooks(path),
        Some(extension) if extension == "yml" || extension == "rs" => {
            std::fs::read_to_string(path).unwrap_or_default()
        }
        _ => String::new(),
    };
    paths.map(|path| text(&path)).collect()
}

/// A keyword counts as working if it is accepted on each of its levels, and a test uses it.
#[test]
fn every_keyword_is_accepted_and_tested() {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let tested =
        playbooks(&tests.join("conformance/cases")) + &playbooks(&tests.join("integration"));
    let mut plays = String::new();
    for (level, keywords) in lists().keywords {
        // `loop_with` is Ansible's own name for what follows `with_`.
        for keyword in keywords.iter().filter(|keyword| *keyword != "loop_with") {
            assert!(tested.contains(&format!("{keyword}:")), "no test uses the keyword {keyword}");
            let pair = match keyword.as_str() {
                "hosts" | "role" | "block" | "action" => continue,
                "loop" => "loop: []".to_owned(),
                keyword => format!("{keyword}: "),
            };
            let content = match level.as_str() {
                "play" => pair,
                "role" => format!("roles: [{{role: web, {pair}}}]"),
                "block" => format!("tasks: [{{block: [ping: ], {pair}}}]"),
                "task" => format!("tasks: [{{ping: , {pair}}}]"),
                "handler" => format!("handlers: [{{ping: , {pair}}}]"),
                _ => format!("tasks: [{{ping: , loop: [], loop_control: {{{pair}}}}}]"),
            };
            plays += &format!("- {{hosts: all, {content}}}\n");
        }
    }
    let test = ping().file("site.yml", plays).file("roles/web/tasks/main.yml", "- ping:\n");
    test.args("--syntax-check").stderr("").run();
}

#[test]
fn keywords_without_effect_cause_a_warning() {
    let play = "- hosts: all\n  gather_facts: false\n  validate_argspec: true
  tasks: [{ping: , loop: [1], loop_control: {extended: '{{ true }}'}}]\n";
    let test = ping().file("site.yml", play).file("vars_plugins/own.py", "");
    let output = test.run().unwrapped();
    for text in ["validate_argspec has no", "'extended' has no", "no sources of variables"] {
        assert!(output.contains(text), "{output}");
    }
}

#[test]
fn every_option_is_documented_harmless_or_refused() {
    for (program, options) in lists().options {
        let test = Test::new().named(&program);
        let help = test.arg("--help").run().stdout;
        let documented: Vec<_> = help.split([' ', ',', '\n', ']', '.']).collect();
        for option in options.iter().filter(|option| !documented.contains(&option.as_str())) {
            let output = test.arg(option).args("value all --list-hosts").start().end();
            let is_refused = output.stderr.contains(&format!("unexpected argument '{option}'"));
            match option.as_str() {
                // Files are transferred over the agent's connection.
                "--scp-extra-args" | "--sftp-extra-args" => assert!(!is_refused, "{output}"),
                "--tree" | "-t" => assert!(is_refused, "{output}"),
                _ => panic!("{program} {option} has no class"),
            }
        }
    }
}

#[test]
fn settings_choose_the_ad_hoc_task_and_the_directory_of_jobs() {
    let config =
        "[defaults]\nmodule_name = shell\nmodule_args = echo $((40 + 2))\nasync_dir = ~/jobs\n";
    let test = Test::new().file("ansible.cfg", config).args("run localhost");
    test.stdout_contains("42").run();
    test.args("-B 60 -P 1").stdout_contains("home/jobs/").run();
}

#[test]
fn setting_chooses_the_python_of_modules() {
    let test = Test::new()
        .file("library/own.py", "# WANT_JSON\n")
        .executable("python", "#!/bin/sh\necho '{\"msg\": \"own interpreter\"}'\n");
    let test = test.env("ANSIBLE_PYTHON_INTERPRETER", test.path("python"));
    test.args("run all -i w1, -c local -m own").stdout_contains("own interpreter").run();
}

#[test]
fn keyword_finds_modules_in_configured_collections() {
    let play =
        "- hosts: localhost\n  gather_facts: false\n  collections: [lab.nodes]\n  roles: [base]
  tasks: [{probe: }, {ping: }, {ansible.builtin.ping: }]\n";
    let module = "#!/usr/bin/python3\nfrom ansible.module_utils.basic import AnsibleModule\n\
                  AnsibleModule({}).exit_json(msg='of the collection')\n";
    let path = |name: &str| format!("installed/ansible_collections/lab/nodes/{name}");
    let test = Test::new()
        .file("ansible.cfg", "[defaults]\ncollections_path = installed\n")
        .file("plays/site.yml", play)
        .file(&path("roles/base/tasks/main.yml"), "- probe:\n")
        .file(&path("plugins/modules/probe.py"), module)
        .file(&path("plugins/modules/ping.py"), module);
    let printed = test.compare_with_ansible("plays/site.yml -v");
    assert_eq!(printed.matches("of the collection").count(), 3, "{printed}");
}
