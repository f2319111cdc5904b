//! The user's own modules: executables in any language, in `library` next to a playbook or in a
//! role.

use crate::support::test::Test;

/// Returns its arguments.
const ECHO: &str =
    "#!/bin/sh\n# WANT_JSON\nprintf '{\"changed\": true, \"got\": %s}' \"$(cat \"$1\")\"\n";

fn playbook(text: &str) -> Test {
    Test::new().file("site.yml", text).args("site.yml -c local")
}

#[test]
fn modules_of_playbook_and_role_get_their_arguments() {
    playbook(
        "- hosts: localhost
  gather_facts: false
  roles: [web]
  pre_tasks:
    - own: size=3
      register: first
  post_tasks:
    - assert:
        that:
          - first is changed and first.got.size == '3'
          - second.got.colour == 'blue'
          - first.got._ansible_module_name == 'own'
          - not first.got._ansible_check_mode
",
    )
    .executable("library/own.sh", ECHO)
    // Ansible runs scripts that are not executable, too.
    .file("roles/web/library/role_own.sh", ECHO)
    .file(
        "roles/web/tasks/main.yml",
        "- role_own: {colour: \"{{ 'bl' ~ 'ue' }}\"}\n  register: second\n",
    )
    .stdout_contains("failed=0")
    .run();
}

#[test]
fn module_fails_with_its_output_when_that_is_not_json() {
    let test = playbook("- hosts: localhost\n  gather_facts: false\n  tasks:\n    - broken:\n");
    let test = test.executable("library/broken", "#!/bin/sh\necho oops\nexit 3\n");
    let output = test.code(2).run();
    assert!(output.contains("MODULE FAILURE") && output.contains("oops"), "{output}");
}

#[test]
fn async_python_module_returns_its_error_as_stderr() {
    let test = playbook(
        "- hosts: localhost
  gather_facts: false
  tasks:
    - breaks:
      async: 600
      poll: 1
      register: broken
      ignore_errors: true
    - assert:
        that:
          - broken is failed
          - broken.finished == 1
          - broken.stderr is search('broken off')
",
    );
    // Without a first line that names the interpreter.
    let module = format!(
        "import os, sys, time\nwhile not os.path.exists('{}'):\n    time.sleep(0.05)\n\
         sys.exit('broken off')\n",
        test.path("go").display()
    );
    let mut run = test.file("library/breaks.py", module).start();
    run.wait_for("started=1 finished=0\n");
    test.file("go", "");
    let output = run.end();
    assert!(output.is_success() && output.contains("ASYNC POLL on localhost: jid=j"), "{output}");
}

#[test]
fn check_mode_skips_modules_that_do_not_support_it() {
    let test = playbook(
        "- hosts: localhost
  gather_facts: false
  check_mode: true
  tasks:
    - changes:
      register: first
    - supports:
      register: second
    - assert:
        that:
          - first is skipped
          - second.got._ansible_check_mode
",
    );
    let made = test.path("made");
    let changes = format!("#!/bin/sh\n# WANT_JSON\ntouch {}\n", made.display());
    test.executable("library/changes", &changes)
        .executable("library/supports", &ECHO.replace("WANT_JSON", "WANT_JSON, check_mode"))
        .stdout_contains("failed=0")
        .run();
    assert!(!made.exists());
}
