//! Help, completions, and the commands that run built-in playbooks.

use crate::support::test::Test;

const INVENTORY: &str = "all: {vars: {required_groups: [masters]}, hosts: {cp1: }}\n";

#[test]
fn help_option_and_missing_arguments_show_the_overview() {
    let overview = Test::new().arg("--help").stdout_contains("Get started:").run().stdout;

    Test::new().arg("-h").stdout(&overview).run();
    Test::new().code(2).stdout("").stderr(&overview).run();
    Test::new().args("upgrade --to minor -h").stdout_contains("'kup-play help upgrade'").run();
    Test::new().args("etcd restore --help").stdout_contains("'kup-play help etcd restore'").run();
}

#[test]
fn help_command_and_names_of_ansible_show_all_options() {
    let help = Test::new().arg("help").run().stdout;
    for line in ["Main:\n  status ", "Repair:\n  recover ", "--start-at-task"] {
        assert!(help.contains(line), "no '{line}' in:\n{help}");
    }

    Test::new().args("site.yml --help").stdout(&help).run();
    Test::new().named("ansible-playbook").arg("--help").stdout_contains("--start-at-task").run();
    Test::new().args("help upgrade").stdout_contains("--ask-before-batch").run();
    Test::new().args("help etcd restore").stdout_contains("Usage: kup-play etcd restore").run();
    Test::new().args("help etcd restor").code(1).stderr_contains("'kup-play help etcd'").run();
}

#[test]
fn doc_explains_settings_findings_and_configuration() {
    for (arguments, parts) in [
        ("drain_timeout", &["drain_timeout (setting)", "Type: seconds", "Default: `300`"][..]),
        ("maintenance_window", &["(setting)", "  start (string)", "\nmaintenance_window\n"]),
        (
            "bare-pod",
            &["bare-pod (finding)", "Seen: ", "Why it matters: ", "What to do: ", "Severity: "],
        ),
        ("forks", &["ansible.cfg: [defaults] forks", "Environment: ANSIBLE_FORKS"]),
        ("serial", &["serial (keyword)"]),
        ("stand_ins", &["stand_ins (keyword)"]),
        ("kup.node", &["needs_drain"]),
        ("playbook", &["- hosts: kube_control_plane"]),
        ("--list --type finding", &["\nbare-pod "]),
    ] {
        let output = Test::new().arg("doc").args(arguments).run();
        assert!(parts.iter().all(|part| output.stdout.contains(part)), "{output}");
        assert!(!output.stdout.contains(".md"), "{output}");
    }

    for (typed, meant) in [("drain_timout", "drain_timeout"), ("bare-pods", "bare-pod")] {
        let test = Test::new().arg("doc").arg(typed).code(1);
        test.stderr_contains(&format!("did you mean '{meant}'?")).run();
    }
}

#[test]
fn mistyped_command_or_playbook_gets_a_suggestion() {
    for (typed, meant) in [
        ("prechek", "precheck"),
        ("check", "precheck"),
        ("upgarde.yml", "upgrade.yml"),
        ("playbooks/verify.yml", "verify.yml"),
    ] {
        let test = Test::new().arg(typed).args("-i a,").code(1);
        test.stderr_contains(&format!("did you mean '{meant}'?")).run();
    }
    Test::new().arg("xyz").code(1).stderr_contains("no command or playbook 'xyz'").run();

    let error = Test::new().args("precheck --ignore bare-pods").code(2).run().stderr;
    assert!(error.contains("'bare-pod'") && !error.contains("disk-space"), "{error}");
}

#[test]
fn built_in_playbook_runs_unless_a_file_has_its_name() {
    let test = Test::new().args("upgrade.yml -i cp1, --list-tasks");
    let output = test.stderr_contains("Using the built-in playbook upgrade.yml").run();
    assert!(output.stdout.contains("Show the findings"), "{output}");
    let own = test.file("upgrade.yml", "- hosts: all\n  tasks:\n    - name: Mine\n      ping:\n");
    let output = own.run();
    assert!(output.stdout.contains("Mine") && !output.stderr.contains("built-in"), "{output}");
}

#[test]
fn inventory_overrides_variables_of_built_in_playbooks_and_copies() {
    let test = Test::new().file("inventory.yml", INVENTORY);
    let run = |playbook: &str| test.args(&format!("{playbook} -i inventory.yml")).start().end();
    assert!(run("upgrade.yml").unwrapped().contains("masters"), "{}", run("upgrade.yml"));
    test.args("init x").run();
    assert!(run("x/upgrade.yml").unwrapped().contains("masters"), "{}", run("x/upgrade.yml"));
}

#[test]
fn init_writes_playbooks_and_keeps_edited_ones() {
    let test = Test::new();
    let next = "mine/inventory.yml, then run in that directory: kup-play precheck";
    let first = test.args("init mine").stderr_contains(next).run().stdout;
    assert!(
        first.contains("mine/upgrade.yml\n") && first.contains("mine/inventory.yml\n"),
        "{first}"
    );
    // Line endings of Windows do not count.
    let verify = test.read("mine/verify.yml").replace('\n', "\r\n");
    test.file("mine/verify.yml", verify);
    test.args("init mine").stdout("").run();
    test.args("init mine --diff").stdout("no differences\n").run();

    let edited = test.read("mine/backup.yml") + "# mine\n";
    let test = test.file("mine/backup.yml", &edited);
    test.args("init mine").code(1).stderr_contains("other contents: backup.yml").run();
    test.args("init mine --diff").stdout_contains("+# mine\n").run();
    assert_eq!(test.read("mine/backup.yml"), edited);
    let earlier = test.file("mine/tasks/kubelet.yml", "").args("init mine --diff");
    earlier.stdout_contains("mine/tasks/kubelet.yml is not one of this version's files\n").run();
}

#[test]
fn init_gives_editors_the_schemas() {
    let test = Test::new();
    test.args("init").run();

    for (directory, name) in [(".", "inventory.yml"), ("group_vars", "all.yml")] {
        let text = test.read(&format!("{directory}/{name}"));
        let schema = text
            .lines()
            .next()
            .and_then(|line| line.strip_prefix("# yaml-language-server: $schema="));
        let schema = test.read(&format!("{directory}/{}", schema.expect("the line")));
        assert!(schema.contains("drain_timeout"), "{name}");
    }
}

#[test]
fn misspelt_command_with_options_gets_a_suggestion() {
    let test = Test::new().args("upgrad --to 1.34");
    test.code(2).stderr_contains("no command 'upgrad': did you mean 'upgrade'?").run();
}

#[test]
fn init_takes_hosts_from_another_inventory() {
    let hosts = "[kube_control_plane]\ncp1 ansible_host=192.0.2.1\n[kube_node]\n10\n";
    let test = Test::new().file("hosts", hosts);
    let init = test.args("init --from hosts").stdout("./inventory.yml\n");
    init.stderr_contains("kup-play precheck --to minor -i ./inventory.yml").run();
    assert!(!test.path("upgrade.yml").exists());
    let list = test.args("inventory -i inventory.yml --list --yaml").run().stdout;
    for line in ["ansible_host: 192.0.2.1", "'10'", "ansible_become: true"] {
        assert!(list.contains(line), "no {line} in:\n{list}");
    }
    test.args("init --from hosts").code(1).stderr_contains("inventory.yml already exists").run();
}

/// Returns the completions for the last word of a line.
fn completions(test: &Test, line: &str) -> Vec<String> {
    let index = line.split(' ').count() - 1;
    let test = test
        .env("KUP_PLAY_COMPLETE", "bash")
        .env("_CLAP_COMPLETE_INDEX", index.to_string())
        .env("_CLAP_IFS", "\n")
        .arg("--");
    let words = line.split(' ').fold(test, |test, word| test.arg(word));
    words.run().stdout.lines().map(str::to_owned).collect()
}

#[test]
fn completions_know_tags_hosts_and_modules() {
    let site = "- hosts: all\n  tags: web\n  tasks:\n    - {ping: , tags: [first, second]}\n";
    let test = Test::new().file("site.yml", site).file("hosts", "[group1]\nhost1\nhost2\n");
    assert_eq!(completions(&test, "kup-play site.yml --tags f"), ["first"]);
    assert_eq!(completions(&test, "kup-play site.yml --tags web,s"), ["web,second"]);
    assert_eq!(completions(&test, "kup-play site.yml -i hosts --limit host"), ["host1", "host2"]);
    assert_eq!(completions(&test, "kup-play run -i hosts g"), ["group1"]);
    assert_eq!(completions(&test, "kup-play run all -m kubectl"), ["kubectl_drain"]);
    assert_eq!(completions(&test, "kup-play preche"), ["precheck", "precheck.yml"]);
    for shell in ["bash", "zsh", "fish"] {
        test.arg("completions").arg(shell).stdout_contains("KUP_PLAY_COMPLETE").run();
    }
}

#[test]
fn man_writes_a_page_for_each_command() {
    let test = Test::new();
    test.args("man pages").run();
    assert!(test.read("pages/kup-play.1").contains("kup-play"));
    assert!(test.read("pages/kup-play-precheck.1").contains("Findings to ignore"));
}

#[test]
fn doc_and_schema_know_modules_and_variables() {
    let test = Test::new();
    let module = test.args("doc ansible.builtin.copy").run().stdout;
    assert!(module.contains("\n  dest (string, required)\n"), "{module}");
    test.args("doc ansible.builtin.yum").stdout_contains("dnf\n\n").run();
    test.args("doc kubectldrain").code(1).stderr_contains("did you mean 'kubectl_drain'?").run();
    let schema = |kind: &str| -> serde_json::Value {
        let output = test.arg("schema").arg(kind).run().stdout;
        serde_json::from_str(&output).expect("a schema")
    };
    let playbook = schema("playbook");
    let drain = &playbook["$defs"]["kubectl_drain"]["properties"]["state"]["anyOf"][0];
    assert!(drain.to_string().contains("\"cordoned\""), "{drain}");
    assert_eq!(playbook["items"]["properties"]["tasks"]["$ref"], "#/$defs/tasks");
    let variables = schema("vars");
    assert_eq!(variables["properties"]["drain_timeout"]["default"], 300);
    let window = &variables["properties"]["maintenance_window"];
    assert_eq!(window["additionalProperties"], false);
    for kind in ["playbook", "tasks", "inventory", "vars"] {
        let text = schema(kind).to_string();
        assert!(!text.contains("\"description\":null"), "{kind} has descriptions that are null");
    }
    assert!(playbook["items"]["properties"]["become"]["anyOf"].is_array());
    assert!(schema("inventory")["$defs"]["variables"]["properties"]["ansible_host"].is_object());
}

#[test]
fn precheck_of_several_clusters_prints_one_table() {
    let host = "{kube_control_plane: {hosts: {cp: {ansible_host: 127.0.0.1, ansible_port: 1}}}}\n";
    let test = Test::new()
        .file("clusters/berlin.yml", host)
        .file("clusters/oslo/hosts.yml", host)
        .file("clusters/group_vars/all.yml", "x: 1\n");
    let output = test.args("precheck --to 1.34.2 --clusters clusters").code(2).run().stdout;
    let names: Vec<_> = output.lines().filter_map(|line| line.split(' ').next()).collect();
    assert_eq!(names, ["cluster", "berlin", "oslo"], "{output}");
    let json =
        test.args("precheck --to 1.34.2 --format json --clusters=clusters").code(2).run().stdout;
    let json: serde_json::Value = serde_json::from_str(&json).expect("a list of reports");
    assert!(json[1]["report"]["errors"].as_u64() > Some(0), "{json}");
    let upgrade = test.args("upgrade --to 1.34.2 --clusters clusters");
    upgrade.code(5).stderr_contains("add --yes").run();
    let output = upgrade.arg("--yes").code(4).run().stdout;
    assert!(
        output.contains("berlin failed")
            && output.contains("not started: oslo\nnext: kup-play upgrade"),
        "{output}"
    );
}

#[test]
fn clean_deletes_old_journals_and_keeps_unfinished_runs() {
    let test =
        Test::new().file("site.yml", "- hosts: all\n  gather_facts: false\n  tasks: [ping: ]\n");
    test.args("site.yml -i a, -c local --journal").run();
    test.file("site.yml", "- hosts: all\n  gather_facts: false\n  tasks: [command: 'false']\n");
    test.args("site.yml -i a, -c local --journal").code(2).run();
    test.args("clean --older-than 0 --backups --yes").code(5).stderr_contains("add -i").run();
    test.args("clean --older-than 0 --check").stdout_contains("would delete 1 journals").run();
    test.args("clean --older-than 0").stdout_contains("deleted 1 journals").run();
    let runs = test.args("runs").run().stdout;
    assert!(runs.lines().count() == 1 && runs.contains("failed"), "{runs}");
}

#[test]
fn junit_callback_writes_a_test_for_each_task() {
    let site = "- name: First\n  hosts: all\n  gather_facts: false\n  tasks:\n    \
                - {name: Say <hello>, debug: {msg: a & b}}\n    - {name: No, ping: , when: false}\n    \
                - {name: EXPECTED FAILURE, command: 'false', ignore_errors: true}\n    \
                - {name: Fails, command: 'false'}\n";
    let test = Test::new().file("site.yml", site).env("ANSIBLE_CALLBACKS_ENABLED", "junit");
    test.env("JUNIT_OUTPUT_DIR", "out").args("site.yml -i a, -c local").code(2).run();
    let file = std::fs::read_dir(test.path("out")).expect("a directory").next().expect("a file");
    let name = file.expect("an entry").file_name().into_string().expect("a name");
    let text = test.read(&format!("out/{name}"));
    assert!(name.starts_with("site-") && text.contains("tests=\"4\""), "{name}: {text}");
    assert!(text.contains("name=\"[a] First: Say &lt;hello&gt;\""), "{text}");
    assert!(text.contains("<failure message=\"non-zero return code\""), "{text}");
    assert!(text.contains("<skipped>Conditional result was False</skipped>"), "{text}");
}

#[test]
fn version_option_is_refused_in_place_of_a_target() {
    for line in [
        "upgrade --version 1.33 --yes",
        "upgrade --yes --version",
        "rollback -V v1.32.3",
        "verify --version 1.33",
    ] {
        Test::new().args(line).code(2).stdout("").stderr_contains("with --to").run();
    }
    Test::new().args("upgrade.yml --version 1.33").code(2).stdout("").run();

    for line in ["--version", "upgrade --version", "-i hosts site.yml --version"] {
        Test::new().args(line).stdout_contains(env!("CARGO_PKG_VERSION")).run();
    }
}

#[test]
fn doc_lists_searches_and_has_examples() {
    let doc = Test::new().arg("doc");
    doc.stdout_contains("Modules for clusters:\napt_hold ").run();
    doc.args("--search Budget").stdout_contains("budget_policy").run();
    doc.args("--search budget zebra").code(1).stderr_contains("nothing mentions").run();
    doc.arg("apt-hold").stdout_contains("See also: kube_repository").run();
}
