//! Standard output that is closed early, as by `| head -1`.

use std::io::{BufRead, BufReader, Read};
use std::process::Stdio;

use crate::support::apiserver::Apiserver;
use crate::support::test::Test;

/// Reads standard output up to a line with this text and closes it. Returns standard error and the
/// exit code.
fn head(test: &Test, last: &str) -> (String, Option<i32>) {
    let mut child = test
        .command()
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("cannot run kup-play");
    let stdout = BufReader::new(child.stdout.take().expect("a pipe"));
    // The pipe is closed with the iterator.
    let _ = stdout.lines().find(|line| line.as_ref().is_ok_and(|line| line.contains(last)));
    test.file("closed", "");
    let mut errors = String::new();
    let stderr = child.stderr.take();
    stderr.expect("a pipe").read_to_string(&mut errors).expect("cannot read standard error");
    (errors, child.wait().expect("cannot wait for kup-play").code())
}

#[test]
fn listing_ends_quietly_when_output_is_closed() {
    // More than fits into a pipe.
    let hosts: String = (0..20_000).map(|number| format!("host{number}\n")).collect();
    let playbook = "- hosts: localhost\n  connection: local\n  gather_facts: false\n";
    let test = Test::new().file("hosts", hosts).file("site.yml", playbook);
    // A run to list.
    test.args("site.yml --journal").run();
    for arguments in [
        "inventory -i hosts --list",
        "inventory -i hosts --graph",
        "config dump",
        "config list",
        "runs",
    ] {
        let (errors, code) = head(&test.args(arguments), "");
        assert_eq!((errors.as_str(), code), ("", Some(0)), "{arguments}");
    }
}

/// Cordons a node, and runs commands when its output is closed. The program notices that when it
/// prints the next line; until then the next task may begin.
const PLAYBOOK: &str = "
- hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    - kubectl_drain: {state: cordoned, name: n1}
    - wait_for: {path: '{{ playbook_dir }}/closed'}
    - command: sleep 1
    - command: sleep 1
    - shell: echo begun > {{ playbook_dir }}/log
";

#[test]
fn run_stops_and_restores_nodes_when_output_is_closed() {
    let apiserver = Apiserver::start();
    let test = apiserver.test().file("site.yml", PLAYBOOK);
    let (errors, code) = head(&test.args("site.yml -i localhost,"), "changed: [localhost]");
    assert_eq!(code, Some(99), "{errors}");
    assert!(errors.contains("stopping after the running tasks"), "{errors}");
    assert!(!errors.contains("panicked"), "{errors}");
    assert!(!test.path("log").exists(), "a task has begun: {errors}");
    let node = apiserver.get("/api/v1/nodes/n1");
    assert!(node["spec"].get("unschedulable").is_none(), "{node}");
    assert_eq!(apiserver.holder(), "");
}
