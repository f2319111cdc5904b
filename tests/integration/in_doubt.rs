//! Resumed runs whose last task has an unknown result.

use std::fs;

use serde_json::json;

use crate::support::apiserver::Apiserver;
use crate::support::test::Test;

const ROLLBACK: &str = "- hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    - k8s_rollback: {kind: Deployment, name: web}
";

/// Starts a rollback and kills it when the apiserver has changed the Deployment, before the answer.
fn kill_rollback() -> (Apiserver, Test) {
    let apiserver = Apiserver::start();
    apiserver.put_deployment(&["good", "bad"]);
    let test = apiserver.test().file("site.yml", ROLLBACK);
    apiserver.hold_answers(true);
    let mut run = test.args("site.yml -i localhost,").start();
    run.wait_until("the patch", || apiserver.image() == "good");
    run.kill();
    apiserver.hold_answers(false);
    (apiserver, test)
}

#[test]
fn resume_repeats_no_rollback_unless_asked() {
    let (apiserver, test) = kill_rollback();
    let output = test.args("resume").code(1).run();
    assert!(output.contains("k8s_rollback") && output.contains("--in-doubt skip"), "{output}");
    assert_eq!(apiserver.image(), "good");
    test.args("resume --in-doubt skip").run();
    assert_eq!(apiserver.image(), "good");
}

/// Runs a task until its patch has changed the object, and takes the apiserver down before the
/// answer.
fn lose_answer(apiserver: &Apiserver, task: &str, is_patched: impl Fn() -> bool) -> Test {
    let playbook = format!("- hosts: localhost\n  gather_facts: false\n  tasks:\n    - {task}\n");
    let test = apiserver.test().file("site.yml", playbook);
    apiserver.hold_answers(true);
    let mut run = test.args("site.yml -i localhost, -c local").start();
    run.wait_until("the patch", is_patched);
    apiserver.set_down(true);
    apiserver.hold_answers(false);
    let output = run.end();
    apiserver.set_down(false);
    assert_eq!(output.code, Some(2), "{output}");
    test
}

#[test]
fn resume_repeats_no_rollback_whose_answer_was_lost() {
    let apiserver = Apiserver::start();
    apiserver.put_deployment(&["good", "bad"]);
    // With `retries`, an attempt gives up after seconds instead of minutes.
    let task = "{k8s_rollback: {kind: Deployment, name: web}, retries: 0}";
    let test = lose_answer(&apiserver, task, || apiserver.image() == "good");
    let output = test.args("resume").code(1).run();
    assert!(output.contains("its result is unknown"), "{output}");
    test.args("resume --in-doubt skip").run();
    assert_eq!(apiserver.image(), "good");
}

#[test]
fn json_patch_is_sent_once_when_repeating_it_would_add_again() {
    let apiserver = Apiserver::start();
    let node = "/api/v1/nodes/n1";
    apiserver.put_object(node, json!({"metadata": {"name": "n1"}, "spec": {"taints": []}}));
    let taints = || apiserver.get(node)["spec"]["taints"].as_array().expect("a list").len();
    let patch = "[{op: add, path: /spec/taints/-, value: {key: a, effect: NoSchedule}}]";
    let task = format!("k8s_json_patch: {{kind: Node, name: n1, patch: {patch}}}");
    let test = lose_answer(&apiserver, &task, || taints() == 1);
    test.args("resume").code(1).stderr_contains("its result is unknown").run();
    assert_eq!(taints(), 1);
}

#[test]
fn resume_asks_when_old_journal_allows_repeating_rollback() {
    let (apiserver, test) = kill_rollback();
    let journal = fs::read_to_string(test.journal()).expect("cannot read the journal");
    let judged = r#""again":false,"judged":true"#;
    assert!(journal.contains(judged), "{journal}");
    let journal = journal.replace(judged, r#""again":true"#);
    fs::write(test.journal(), journal).expect("cannot write the journal");
    let output = test.args("resume").code(1).run();
    assert!(output.contains("its result is unknown"), "{output}");
    assert_eq!(apiserver.image(), "good");
}

/// Kills a run during a task. Returns whether `resume` repeats the task without asking.
fn is_repeated(task: &str) -> bool {
    let test = Test::new();
    let begun = test.path("begun");
    let go = test.path("go");
    let module = format!(
        "#!/bin/sh\n# WANT_JSON\ntouch {}; until test -e {}; do sleep 0.05; done\n\
         echo '{{\"changed\": true}}'\n",
        begun.display(),
        go.display()
    );
    let playbook = format!(
        "- hosts: a\n  connection: local\n  gather_facts: false\n  \
         vars: {{directory: '{{{{ playbook_dir }}}}'}}\n  tasks:\n    - {task}\n"
    );
    let test = test.executable("library/own", &module).file("site.yml", playbook);
    let mut run = test.args("site.yml -i a, --journal").start();
    run.wait_until("the task", || begun.exists());
    run.kill();
    let output = test.file("go", "").args("resume").start().end();
    let asks = output.contains("its result is unknown");
    assert_eq!(output.code, Some(i32::from(asks)), "{task}: {output}");
    !asks
}

#[test]
fn resume_repeats_only_harmless_tasks() {
    let expect = "expect: {command: '{{ directory }}/library/own', responses: {x: y}";
    assert!(!is_repeated(&format!("{expect}}}")));
    assert!(is_repeated(&format!("{expect}, creates: '{{{{ directory }}}}/done'}}")));
    assert!(!is_repeated("own:"));
    assert!(is_repeated("{own: , changed_when: false}"));
}
