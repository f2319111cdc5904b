//! Settings of the built-in playbooks: checks before the first host, defaults, and copies of the playbooks.

use std::path::Path;

use crate::support::test::{Test, binary};

/// An inventory with one control plane and two workers, which is never used: `--list-hosts` runs nothing.
const INVENTORY: &str = "all:
  vars:
    ansible_connection: local
    maintenance_window: {days: [sat], start: 22:00, end: 04:00}
  children:
    kube_control_plane: {hosts: {cp1: }}
    kube_node: {hosts: {w1: , w2: }}
";

fn inventory() -> Test {
    Test::new().file("inventory.yml", INVENTORY)
}

fn listing(test: &Test, playbook: &str) -> Test {
    test.args(playbook).args("-i inventory.yml --list-hosts")
}

#[test]
fn wrong_setting_is_an_error_before_a_host_is_contacted() {
    let test = inventory();
    for (variables, expected) in [
        (r#"{"maintenance_window": {"start": 25, "end": 4}}"#, "expected a time such as 22:00"),
        (r#"{"maintenance_window": {"day": "sat", "start": 1, "end": 4}}"#, "did you mean 'days'?"),
        ("worker_serial=0", "it takes all 2 workers out of service at once"),
        (r#"{"worker_serial": []}"#, "it takes all 2 workers"),
        ("worker_serial=-1", "it takes all 2 workers"),
        ("worker_serial=25", "write \"25%\" for a share"),
        ("worker_canary=w3", "there is no worker 'w3'"),
        ("worker_canary=cp1", "there is no worker 'cp1'"),
        ("worker_order=rooms", "room"),
        ("drain_timeout=soon", "such as 10m or 1h30m, not 'soon'\n  --> --extra-vars:1:1"),
        ("kube_version=1.x", "expected a version such as 1.34.9"),
        ("precheck_ignore=bare-podd", "unknown finding 'bare-podd'"),
        ("node_tasks=none.yml", "none.yml does not exist"),
        (r#"{"app_checks": [{"command": "/none/check"}]}"#, "/none/check does not exist"),
        (r#"{"app_checks": [{"url": "http://a/T0KEN"}]}"#, "unknown key 'url'"),
    ] {
        let run = listing(&test, "upgrade.yml").arg("-e").arg(variables);
        let output = run.code(5).stderr_contains(expected).run();
        assert!(!output.contains("T0KEN"), "{output}");
    }
    for variables in [
        "worker_serial=100%",
        "worker_serial=1",
        "worker_canary=w2",
        "drain_timeout=60",
        "drain_force=yes",
        r#"{"app_checks": null, "hooks_dir": null, "drain_timeout": "5"}"#,
        r#"{"maintenance_window": {"start": 22, "end": 4}}"#,
        "drain_timeout={{ ansible_memtotal_mb }}",
    ] {
        listing(&test, "upgrade.yml").arg("-e").arg(variables).run();
    }
    let other = listing(&test, "precheck --to 1.34.2").args("-e worker_serial=0");
    other.code(5).stderr_contains("it takes all 2 workers").run();
    let window = r#"{"maintenance_window": {"weekdays": "sat", "start": 22, "end": 4}}"#;
    let precheck = listing(&test, "precheck --to 1.34.2").arg("-e").arg(window);
    precheck.code(5).stderr_contains("unknown key 'weekdays'").run();
    // A backup drains no worker.
    listing(&test, "backup -e worker_serial=0").run();
}

#[test]
fn built_in_playbooks_load_without_warnings() {
    let groups = "    blue: {hosts: {b1: }}\n    green: {hosts: {g1: }}\n";
    let test = Test::new().file("inventory.yml", format!("{INVENTORY}{groups}"));
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("playbooks");
    for entry in directory.read_dir().expect("the playbooks") {
        let path = entry.expect("an entry").path();
        if path.extension().is_some_and(|extension| extension == "yml") {
            let output = test.arg(&path).args("-i inventory.yml --syntax-check").run();
            assert!(!output.contains("WARNING"), "{output}");
        }
    }
}

#[test]
fn one_worker_can_be_upgraded_with_any_batch_size() {
    let hosts = "[kube_control_plane]\ncp1\n[kube_node]\ncp1\nw1\n";
    let test = Test::new().file("inventory.yml", hosts);
    listing(&test, "upgrade.yml -e worker_serial=0").run();
}

#[test]
fn similar_name_and_setting_of_a_single_group_are_warnings() {
    let more = "    kube_node: {hosts: {w1: , w2: }, vars: {worker_serial: 1, drain_timout: 5}}\n";
    let test = Test::new()
        .file("inventory.yml", INVENTORY.replace("    kube_node: {hosts: {w1: , w2: }}\n", more));
    let output = listing(&test, "upgrade.yml").run();
    for text in
        ["did you mean 'drain_timeout'?", "'worker_serial' has no effect here", "inventory.yml:7:"]
    {
        assert!(output.contains(text), "no {text} in {output}");
    }
}

#[test]
fn hooks_are_checked_before_the_run() {
    let test = inventory().file("hooks/before_node.yaml", "- include_tasks: balancer.yml\n");
    let test =
        test.file("hooks/balancer.yml", "- ping:\n").file("hooks/after-node.yml", "- ping:\n");
    let output =
        listing(&test, "upgrade.yml").stderr_contains("did you mean after_node.yml?").run();
    assert!(!output.contains("balancer.yml"), "{output}");

    let twice = test.file("hooks/before_node.yml", "- ping:\n");
    listing(&twice, "upgrade.yml")
        .code(5)
        .stderr_contains("cannot choose the hook before_node")
        .run();

    let wrong = test.file("hooks/before_node.yml", "").file("hooks/after_node.yml", "- pingg:\n");
    std::fs::remove_file(test.path("hooks/before_node.yaml")).expect("deleted");
    listing(&wrong, "upgrade.yml").code(5).stderr_contains("after_node.yml:1:3").run();
}

#[test]
fn kubeconfig_of_the_environment_is_read_before_the_run() {
    let test = inventory().env("K8S_AUTH_KUBECONFIG", "/none/admin.conf");
    let run = listing(&test, "upgrade.yml").code(5);
    run.stderr_contains("cannot read /none/admin.conf")
        .stderr_contains("correct K8S_AUTH_KUBECONFIG")
        .run();
}

#[test]
fn copy_of_the_playbooks_keeps_the_settings_of_the_inventory() {
    let test = inventory();
    test.args("init .").run();
    let show = "- import_playbook: upgrade.yml\n  when: false\n- hosts: cp1\n  gather_facts: false\n  tasks:\n    - debug:\n        \
                msg: \"{{ maintenance_window.start }}, {{ drain_timeout }}, {{ drain_force }}\"\n";
    let test = test.file("show.yml", show);
    let run = test
        .args("show.yml -i inventory.yml --tags untagged -e drain_timeout=60 -e drain_force=no");
    run.stdout_contains("22:00, 60, False").run();

    // Earlier releases copied the defaults as values.
    let old = "maintenance_window: {}\ndrain_timeout: 300\n";
    let test = test.file("group_vars/all.yml", old);
    test.args("init . --diff").stdout_contains("drain_timeout: 300 (default: ").run();
    test.args("init .").stdout("").run();
    assert_eq!(test.read("group_vars/all.yml"), old);
}

#[test]
fn command_runs_only_copies_of_its_playbook() {
    let site = "- hosts: all\n  tasks:\n    - name: Update the web servers\n      ping:\n";
    for name in ["upgrade --to 1.34.2", "backup", "verify", "rollback"] {
        let file = format!("{}.yml", name.split(' ').next().expect("a name"));
        let test = inventory().file(&file, site);
        let run = test.args(name).args("-i inventory.yml --syntax-check");
        run.stderr_contains("is not a copy of it").run();
        test.args(&file)
            .args("-i inventory.yml --list-tasks")
            .stdout_contains("Update the web servers")
            .run();

        std::fs::remove_file(test.path(&file)).expect("deleted");
        test.args("init .").run();
        test.file(&file, test.read(&file) + "- hosts: all\n  tasks: [ping: ]\n");
        run.stderr_contains("in this directory").run();
    }
    // A copy without the question with which the upgrade begins.
    let test = inventory();
    test.args("init .").run();
    let precheck = test.read("precheck.yml").replace("upgrade_confirm", "true");
    let test = test.file("precheck.yml", precheck).file("tasks/confirm-upgrade.yml", "");
    let run = test.args("upgrade --to 1.34.2 -i inventory.yml --syntax-check");
    run.stderr_contains("does not ask before it starts").run();
}

#[test]
fn options_of_a_command_override_variables_in_files() {
    let test = inventory()
        .file("all.yml", "kube_version: ''\nupgrade_confirm: true\nverify_version: '1.2.3'\n");
    // The plays run on no host, but their names are rendered.
    let upgrade = test.args("upgrade --to 1.36 -i inventory.yml --list-hosts");
    upgrade.args("-e @all.yml").run();
    upgrade.args("-e kube_version=1.36").run();
    upgrade
        .args("-e kube_version=1.35")
        .code(5)
        .stderr_contains("cannot use --to and -e kube_version together")
        .run();
    upgrade
        .args("--yes -e upgrade_confirm=false")
        .code(5)
        .stderr_contains("--yes and -e upgrade_confirm")
        .run();
}

#[test]
fn ansible_playbook_has_no_built_in_playbooks() {
    let test =
        inventory().file("site.yml", "- hosts: all\n  gather_facts: false\n  tasks: [ping: ]\n");
    std::os::unix::fs::symlink(binary(), test.path("ansible-playbook")).expect("linked");
    let ansible = test.program(test.path("ansible-playbook"));
    let missing = ansible.args("maintenance.yml -i inventory.yml").code(1).run();
    assert!(missing.unwrapped().contains("maintenance.yml could not be found"), "{missing}");
    assert!(!missing.contains("did you mean"), "{missing}");
    // An empty limit selects all hosts there.
    ansible.args("site.yml -i inventory.yml -l ''").stdout_contains("ok: [w2]").run();
    test.args("site.yml -i inventory.yml -l ''").code(1).stderr_contains("--limit").run();

    let other = test.file("maintenance.yaml", "");
    let run = other.args("maintenance.yml -i inventory.yml").code(1);
    run.stderr_contains("did you mean 'maintenance.yaml'?").run();
}

#[test]
fn phases_that_need_no_version_run_without_one() {
    let test = inventory().file("host_vars/cp1.yml", "ansible_become: false\n");
    // The first play of upgrade.yml: only its task for all phases is selected.
    let run = test.args("precheck.yml -i inventory.yml --tags backup --limit cp1").run();
    assert!(run.contains("skipped=2") && run.contains("failed=0"), "{run}");
    let tasks = test.args("upgrade.yml -i inventory.yml --list-tasks --tags download").run();
    assert!(tasks.contains("List the available versions"), "{tasks}");
}
