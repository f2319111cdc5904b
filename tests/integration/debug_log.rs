//! The debug log, which `KUP_PLAY_DEBUG_LOG` starts.

use std::os::unix::fs::PermissionsExt;

use crate::support::test::Test;

const PLAYBOOK: &str = "
    - hosts: localhost
      connection: local
      gather_facts: false
      tasks:
        - command: echo s3cret
          environment: {TOKEN: s3cret}
        - command: sh -c 'kill -TERM $$'
          ignore_errors: true";

#[test]
fn log_has_requests_and_commands_without_data() {
    let test = Test::new().playbook(PLAYBOOK);

    test.args("-i localhost,").env("KUP_PLAY_DEBUG_LOG", test.path("debug.log")).run();

    let log = test.read("debug.log");
    for part in [r#"module="command""#, r#"command="echo""#, "rc=-15", r#"result="changed""#] {
        assert!(log.contains(part), "{log}");
    }
    assert!(!log.contains("s3cret"), "{log}");
    let mode = test.path("debug.log").metadata().expect("a log").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
}

#[test]
fn log_that_cannot_be_opened_is_an_error() {
    let test = Test::new().playbook(PLAYBOOK).env("KUP_PLAY_DEBUG_LOG", "missing/debug.log");

    test.args("-i localhost,").code(1).stderr_contains("cannot open missing/debug.log").run();
}
