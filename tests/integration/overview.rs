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
