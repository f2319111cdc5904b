//! Valid input that would have no effect on a command for a cluster, or another one than was meant.

use crate::support::test::Test;

const HOSTS: &str = "[kube_control_plane]\ncp1\n[kube_node]\nw1\nw2 ansible_host=127.0.0.9\nw3\ng1\n[gpu]\ng1\n\
    [all:vars]\nansible_ssh_executable=false\n";

fn command(words: &str) -> Test {
    Test::new().file("inventory/hosts", HOSTS).args(words).args("-i inventory/hosts")
}

fn upgrade() -> Test {
    command("upgrade --to 1.33 --syntax-check")
}

#[test]
fn all_commands_read_the_current_directory_and_prefer_the_inventory() {
    for words in ["upgrade --to 1.33", "precheck --to 1.33", "maintenance"] {
        let test =
            command(words).arg("--list-hosts").file("group_vars/all.yml", "worker_serial: some\n");
        test.code(5).stderr_contains("cannot use 'worker_serial'").run();

        let output = test.file("inventory/hosts", format!("{HOSTS}worker_serial=2\n")).run();
        assert!(output.unwrapped().contains("the latter applies"), "{output}");
    }
}

#[test]
fn plan_lists_settings_with_their_sources_and_without_credentials() {
    let settings = "worker_serial: 2\nprometheus_url: http://127.0.0.1:9/sesame\ntrial: true\n";
    let output = command("plan --to 1.33").file("group_vars/all.yml", settings).code(4).run();

    assert!(
        output.contains("  worker_serial: 2 (") && output.contains("group_vars/all.yml:1"),
        "{output}"
    );
    assert!(!output.contains("sesame") && !output.contains("trial"), "{output}");
}

#[test]
fn exclusion_is_refused_only_if_it_is_a_slip() {
    for (limit, hint) in [
        ("!gpus", "'!gpu'"),
        ("!W2", "'!w2'"),
        ("!127.0.0.9", "'!w2'"),
        ("!w2.example.org", "'!w2'"),
        ("all,-w2", "'!w2'"),
        ("! w2", "space"),
        ("!w[1:2]", "range"),
    ] {
        upgrade().arg("-l").arg(limit).code(5).stderr_contains(hint).run();
    }
    upgrade().args("-l !w1 -l !w2").code(5).stderr_contains("would drop '!w1'").run();
    upgrade().args("-l !w1 -l !w1,!w4,!gpu,!retired").run();
}

#[test]
fn variable_that_nothing_reads_is_reported() {
    upgrade()
        .args("-e auto_rollback=true")
        .stderr_contains("'auto_rollback' is not a setting")
        .run();
    let dry = upgrade().args("-e dry_run=true");
    dry.code(5).stderr_contains("use --check").run();
    dry.file("inventory/hooks/before_node.yml", "- {ping: , when: dry_run}\n").stderr("").run();
}

#[test]
fn doubtful_batches_are_warnings() {
    for (settings, warning) in [
        ("worker_serial: [1, 25]", "\"25%\""),
        ("worker_pools: [{hosts: kube_node, serial: 25}]", "\"25%\""),
        ("worker_pools: [{hosts: [w1, gpu], serial: 250%}]", "more than all workers"),
        ("worker_pools: [kube_node, gpu]", "the pool gpu gets no worker"),
    ] {
        let output = upgrade().file("group_vars/all.yml", settings).run();
        assert!(output.unwrapped().contains(warning), "{output}");
    }
    upgrade()
        .file("group_vars/all.yml", "worker_pools: [gpu, kube_node]\nworker_serial: [1, 2]")
        .stderr("")
        .run();
}

#[test]
fn habits_of_other_programs_get_a_hint() {
    for (words, hint) in [
        ("--dry-run", "--check"),
        ("-o json", "--format json"),
        ("1.33", "--to"),
        ("apply v1.33.4", "--to"),
    ] {
        command("upgrade").args(words).code(2).stderr_contains(&format!("hint: use {hint}")).run();
    }
}

#[test]
fn early_error_leaves_one_document() {
    for words in [
        "upgrade --to 1.33",
        "rollback",
        "maintenance",
        "backup",
        "verify",
        "precheck",
        "plan",
        "trial --to 1.33",
        "versions",
        "status",
    ] {
        let output = command(words).args("--format json -e @missing.yml").code(1).run();
        let document: serde_json::Value =
            serde_json::from_str(&output.stdout).expect("one document");
        assert_eq!(document["exit_code"], 1, "{output}");
    }
}

#[test]
fn hosts_without_ssh_are_no_reason_for_a_repair() {
    for words in ["precheck --to 1.33.4", "verify", "etcd status", "backup", "status"] {
        let output = command(words).start().end();
        assert!(
            !output.is_success() && !output.contains("recover") && !output.contains("repair"),
            "{output}"
        );
    }
}

#[test]
fn dash_without_a_task_is_skipped() {
    let test = Test::new().file("steps.yml", "- debug: {msg: runs}\n-\n");
    test.playbook("- {hosts: localhost, gather_facts: false, tasks: [import_tasks: steps.yml]}")
        .stdout_contains("runs")
        .run();
}

#[test]
fn usual_groups_count_only_for_a_cluster() {
    let test = Test::new().file("hosts", "[masters]\ncp1\n[k8s_workers]\nw1\n[workers]\nbuilder\n");
    for words in ["precheck --to 1.33", "upgrade --to 1.33", "rollback"] {
        let list = test.args(words).args("-i hosts --list-hosts");
        list.stdout("  hosts (2):\n    cp1\n    w1\n").stderr_contains("taking masters").run();
    }

    test.playbook("- {hosts: kube_node, tasks: []}")
        .args("-i hosts")
        .stdout_contains("no hosts matched")
        .run();
}

#[test]
fn precheck_reports_what_the_upgrade_would_stop_at() {
    let settings = "backup_encrypt: true\napp_checks: [{name: shop, command: 'false'}, {name: blog, command: 'true'}]\n";

    let output = command("precheck --to 1.33.4").file("group_vars/all.yml", settings).code(2).run();

    assert!(
        output.contains("app-check-fails: shop\n") && output.contains("backup-password-missing"),
        "{output}"
    );
}

#[test]
fn variables_in_the_wrong_form_are_refused() {
    let test = upgrade().file("settings.yml", "soak_seconds: 1d\n").arg("-e");
    for (argument, hint) in [
        ("settings.yml", "-e @settings.yml"),
        ("node_test: false", "-e node_test=VALUE"),
        ("{worker_pools: [{host: gpu}]}", "`host`"),
    ] {
        test.arg(argument).code(5).stderr_contains(hint).run();
    }
    test.arg("@settings.yml").stderr("").run();
    assert_eq!(test.arg("word").run().stderr.matches("ignoring 'word'").count(), 1);
}

#[test]
fn long_list_of_unknown_hosts_gets_few_suggestions() {
    let names: Vec<_> = (0..10).map(|number| format!("kube_node{number}")).collect();

    let output = upgrade().arg("-l").arg(names.join(",") + ",cp1").run();

    assert_eq!(output.unwrapped().matches("did you mean").count(), 5, "{output}");
}

#[test]
fn endless_inputs_are_refused() {
    let levels = (0..40).flat_map(|level| {
        ["a", "b"].map(|side| format!("[{side}{level}:children]\na{0}\nb{0}\n", level + 1))
    });
    let test = Test::new().file("doubling", levels.collect::<String>() + "[a40]\nw1\n[b40]\nw2\n");

    test.args("inventory -i doubling --graph")
        .code(1)
        .stderr_contains("the tree exceeds 64 MiB")
        .run();
    test.args("status --kubeconfig /dev/zero").code(1).stderr_contains("the limit of 64 MiB").run();
}
