//! Output of the commands for whole clusters, such as `kup-play verify`.

use std::path::Path;

use crate::support::test::Test;

/// A copy of `verify.yml` that runs the user's own tasks before the cluster is contacted.
fn own_tasks(tasks: &str) -> Test {
    let test = Test::new()
        .file("inventory.yml", "all: {children: {kube_control_plane: {hosts: {cp1: }}}}\n");
    test.args("init .").run();
    let own = format!("- name: Prepare\n  hosts: all\n  gather_facts: false\n  tasks:\n{tasks}\n");
    let playbook = own + test.read("verify.yml").trim_start_matches("---");
    test.file("verify.yml", playbook)
        .args("verify -i inventory.yml -c local -e ansible_become=false")
}

#[test]
fn own_tasks_are_visible_when_they_fail_or_print() {
    let test = own_tasks(
        "    - debug: {msg: [first line, second line]}\n    \
             - name: Call the load balancer\n      \
               shell: 'echo refused >&2; exit 3'\n      \
               changed_when: false\n      \
               ignore_errors: true\n    \
             - name: Stop here\n      \
               fail: {msg: no space}",
    );
    let output = test.code(2).run();
    let text = output.unwrapped();
    for shown in [
        "Prepare: cp1",
        "first line second line",
        "cp1 failed: Call the load balancer (ignored) non-zero return code 3",
        "refused",
        "cp1 failed: Stop here no space in",
        "The verification of cluster",
        "Stop here on cp1: no space",
    ] {
        assert!(text.contains(shown), "'{shown}' is missing:\n{output}");
    }
    assert!(!output.contains("TASK ["), "{output}");
    assert!(output.stdout.lines().all(|line| line.chars().count() < 80), "{output}");
    let last = output.stderr.lines().last();
    assert_eq!(
        last,
        Some("Nothing was changed: start again when the problem is solved"),
        "{output}"
    );

    let verbose = test.arg("-v").code(2).run();
    assert!(verbose.contains("TASK [Stop here]") && !verbose.contains("cp1 failed:"), "{verbose}");
    let chosen = test.env("ANSIBLE_STDOUT_CALLBACK", "oneline").code(2).run();
    assert!(chosen.contains("cp1 | FAILED! =>"), "{chosen}");
}

/// A cluster whose hosts refuse connections.
fn without_ssh() -> Test {
    let hosts = "[kube_control_plane]\ncp1\ncp2\ncp3\n[kube_node]\nw1\nw2\n";
    Test::new()
        .file("hosts", format!("{hosts}[all:vars]\nansible_host=127.0.0.1\nansible_port=1\n"))
}

/// Runs these tasks on cp1 of that cluster, as a copy of `verify.yml`.
fn own_tasks_without_ssh(tasks: &str) -> Test {
    let test = without_ssh();
    test.args("init .").run();
    let own = format!("- {{name: Prepare, hosts: cp1, gather_facts: false, tasks: [{tasks}]}}\n");
    let playbook = own + test.read("verify.yml").trim_start_matches("---");
    test.file("verify.yml", playbook).args("verify -i hosts").code(4)
}

#[test]
fn procedure_is_as_brief_as_the_precheck_when_ssh_is_down() {
    let test = without_ssh();
    let precheck = test.args("precheck -i hosts").code(4).run();

    let upgrades =
        ["upgrade --to minor", "upgrade --to minor --limit w1", "upgrade --finish --limit w1"];
    let others = ["rollback", "backup", "maintenance", "renew-certificates"];
    for command in upgrades.into_iter().chain(others) {
        let output = test.args(&format!("{command} -i hosts")).code(4).stdout("").run();

        let is_setting = |line: &&str| *line == "Settings:" || line.starts_with("  upgrade_step:");
        let lines: Vec<_> = output.stderr.lines().skip_while(is_setting).collect();
        assert!(lines.len() <= precheck.stderr.lines().count(), "{output}\n{precheck}");
        assert!(lines[0].starts_with("ERROR! ") && lines[0].contains("cp1"), "{output}");
        assert!(lines[0].contains("Failed to connect"), "{output}");
        assert!(lines[lines.len() - 1].starts_with("Nothing was changed"), "{output}");
        test.args("report").stdout_contains("Failed to connect").stdout_contains(" failed").run();
    }
}

#[test]
fn verification_has_a_stand_in_when_a_part_needs_no_plan() {
    let part = without_ssh().args("upgrade.yml -i hosts --limit w1");
    let verified = "TASK [Check the members of etcd]";

    part.args("--tags verify").code(4).stdout_contains(verified).run();
    part.args("--start-at-task 'Check the members of etcd'")
        .code(2)
        .stdout_contains(verified)
        .run();
}

#[test]
fn check_names_the_cause_once_when_ssh_is_down() {
    let output = without_ssh().args("upgrade --to minor --check -i hosts").code(4).run();

    assert_eq!(output.unwrapped().matches("Failed to connect").count(), 1, "{output}");
    assert!(output.stderr.starts_with("ERROR! cp1, cp2, cp3, w1, w2: "), "{output}");
}

#[test]
fn run_warns_when_it_continues_without_the_lock() {
    let change = "{command: 'true', delegate_to: localhost, connection: local}";
    let test = own_tasks_without_ssh(&format!("{{lock_cluster: {{}}}}, {change}, {{ping: {{}}}}"));

    let output = test.run();

    assert!(output.stderr.contains("[WARNING]: cannot lock the cluster"), "{output}");
    assert!(output.stderr.contains("The verification of cluster"), "{output}");
}

#[test]
fn unconfirmed_run_leaves_no_journal() {
    let confirm = Path::new(env!("CARGO_MANIFEST_DIR")).join("playbooks/tasks/confirm.yml");
    let playbook = format!(
        "- hosts: all\n  gather_facts: false\n  vars: {{kup_confirmed: false, kup_answer_with: x, kup_question: It will restart.}}\n  \
         tasks: [import_tasks: {}]\n",
        confirm.display()
    );
    let test = Test::new().file("site.yml", playbook).env("TERM", "dumb");
    let run = test.args("site.yml -i a, -c local --journal");
    let question = "It will restart. Type yes to continue:";
    let declined = run.run_on_terminal(&[(question, "n\r")]);
    assert_eq!(declined.code, Some(2), "{declined}");
    assert!(declined.contains("nothing was changed: not confirmed"), "{declined}");
    test.args("runs").stdout("").run();
    let confirmed = run.run_on_terminal(&[(question, "Y\r")]);
    assert!(confirmed.is_success(), "{confirmed}");
    let runs = test.args("runs --format json").run().stdout;
    let runs: serde_json::Value = serde_json::from_str(&runs).expect("a list");
    assert_eq!(
        (&runs[0]["progress"], &runs[0]["command"]),
        (&"complete".into(), &"site.yml -i a,".into())
    );
}
