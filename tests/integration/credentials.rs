//! Passwords in addresses, which reach neither the output nor a file.

use std::path::Path;

use crate::support::files;
use crate::support::test::Test;

/// Part of each password.
const MARK: &str = "MARK";

/// Tasks that fail or succeed with a password in an address. Nothing listens on port 1.
const PLAYBOOK: &str = r#"
- hosts: a
  gather_facts: false
  vars: {address: "http://user:MARK%40x@127.0.0.1:1/x"}
  environment: {http_proxy: "http://proxy:MARK@127.0.0.1:1"}
  tasks:
    - name: get {{ address }}
      uri: {url: "{{ address }}"}
      loop: ["{{ address }}", "http://u:MARK/w@127.0.0.1:1"]
      ignore_errors: true
    - get_url: {url: "{{ address }}", dest: /nonexistent/x}
      retries: 1
      delay: 0
      until: false
      register: answer
      ignore_errors: true
    - git: {repo: "{{ address }}", dest: "{{ playbook_dir }}/clone"}
      ignore_errors: true
    - command: echo {{ address }}
      register: answer
    - debug: {var: answer}
    - set_fact: {kept: "{{ address }}"}
    - assert: {that: false, fail_msg: "no answer from {{ address }}"}
"#;

#[test]
fn password_of_address_reaches_no_output_log_or_journal() {
    for callback in ["default", "json", "minimal", "yaml"] {
        let test = Test::new().env("ANSIBLE_STDOUT_CALLBACK", callback);
        let home = test.home();
        let test = test
            .env("ANSIBLE_LOG_PATH", home.join("log"))
            .env("ANSIBLE_CALLBACKS_ENABLED", "junit,profile_tasks")
            .env("JUNIT_OUTPUT_DIR", home.join("junit"))
            .env("ANSIBLE_DISPLAY_ARGS_TO_STDOUT", "true")
            .playbook(PLAYBOOK);
        let output = test.args("-i a, -c local --journal -vvv").code(2).run();
        assert!(!output.contains(MARK), "{output}");
        assert!(output.contains("http://user:********@127.0.0.1:1/x"), "{output}");
        assert_eq!(files::containing(&home, MARK), [""; 0]);
    }
}

#[test]
fn application_check_is_shown_without_password() {
    let tasks = Path::new(env!("CARGO_MANIFEST_DIR")).join("playbooks/tasks/app-checks.yml");
    let run = |check: &str, code: i32| {
        let playbook = format!(
            "- hosts: a\n  gather_facts: false\n  vars: {{kup_checks: [{check}]}}\n  tasks:\n    - import_tasks: {}\n",
            tasks.display()
        );
        let test = Test::new().playbook(&playbook).args("-i a, -c local --journal -vvv");
        let output = test.code(code).run();
        assert!(!output.contains(MARK), "{output}");
        assert_eq!(files::containing(&test.home(), MARK), [""; 0]);
        output
    };
    let output = run("{command: 'echo http://user:MARK@127.0.0.1/x'}", 0);
    assert!(output.contains("(item=echo http://127.0.0.1/x)"), "{output}");
    let output = run("{url: 'http://user:MARK@127.0.0.1/x'}", 2);
    assert!(output.contains("each check needs http, tcp or command"), "{output}");
}

#[test]
fn junit_report_has_failed_assertions() {
    let playbook = r#"
- hosts: a
  gather_facts: false
  tasks:
    - ping:
    - name: check
      assert: {that: false, fail_msg: "a\u0001 ]]> <b>"}
"#;
    let test = Test::new();
    test.playbook(playbook).args("-i a, -c local --journal").code(2).run();
    let report = test.args("report --format junit").run().stdout;
    assert!(report.contains("failures=\"1\" name="), "{report}");
    assert!(report.contains("name=\"[a] a: check\""), "{report}");
    assert!(report.contains("message=\"a\u{fffd} ]]&gt; &lt;b&gt;\""), "{report}");
}
