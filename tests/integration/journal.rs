//! Runs that are killed, and resumed from their journals.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use crate::support::run::Run;
use crate::support::test::Test;

fn playbook(text: &str) -> Test {
    Test::new().file("site.yml", text)
}

fn play(test: &Test) -> Test {
    test.args("site.yml -i a,b, -c local --journal")
}

/// Kills the program, and waits until the commands of its agents have ended. All of them have the
/// test's home directory in their environment.
fn kill(test: &Test, run: &mut Run) {
    run.try_kill();
    let home = test.home().display().to_string();
    let is_running = || {
        let processes = fs::read_dir("/proc").expect("cannot read /proc").flatten();
        let mut environments =
            processes.filter_map(|process| fs::read(process.path().join("environ")).ok());
        environments.any(|text| String::from_utf8_lossy(&text).contains(&home))
    };
    let deadline = Instant::now() + Duration::from_secs(60);
    while is_running() {
        assert!(Instant::now() < deadline, "the agent's commands do not end");
        thread::sleep(Duration::from_millis(20));
    }
}

/// Starts the playbook, and kills it when it has printed this text, and the journal has the results
/// of this number of shell commands.
fn kill_at(test: &Test, text: &str, commands: usize) {
    let mut run = play(test).start();
    run.wait_for(text);
    run.wait_until("the results are recorded", || ended_commands(test) == commands);
    kill(test, &mut run);
}

/// Returns the number of shell commands that have ended, according to the journal.
fn ended_commands(test: &Test) -> usize {
    let is_ended = |line: &&str| line.contains("\"ended\"") && line.contains("\"shell\"");
    let has_run = |line: &&str| !line.contains("\"skipped\":true");
    read_journal(test).lines().filter(is_ended).filter(has_run).count()
}

/// The lines that tasks have written.
fn log(test: &Test) -> Vec<String> {
    test.read("log").lines().map(str::to_owned).collect()
}

fn sorted_log(test: &Test) -> Vec<String> {
    let mut lines = log(test);
    lines.sort();
    lines
}

fn read_journal(test: &Test) -> String {
    fs::read_to_string(test.journal()).expect("cannot read the journal")
}

const STEPS: &str = r#"
- hosts: all
  gather_facts: false
  serial: 1
  vars: {log: "{{ playbook_dir }}/log"}
  tasks:
    - name: one
      shell: echo one-{{ inventory_hostname }} >> {{ log }}; echo of-{{ inventory_hostname }}
      register: one
      notify: handle
    - set_fact: {kept: "{{ one.stdout | default('of-' ~ inventory_hostname) }}"}
    - name: items
      shell: echo item-{{ item }}-{{ inventory_hostname }} >> {{ log }}; sleep 0.05
      loop: [1, 2, 3]
    - name: a failure that is rescued
      block:
        - shell: echo fails-{{ inventory_hostname }} >> {{ log }}; exit 1
      rescue:
        - name: a state
          copy: {content: "{{ kept }}", dest: "{{ playbook_dir }}/{{ inventory_hostname }}"}
    - name: last
      shell: echo last-{{ kept }} >> {{ log }}
    - name: only one host does it
      shell: echo once >> {{ log }}
      run_once: true
      when: inventory_hostname == 'a'
  handlers:
    - name: handle
      shell: echo handled-{{ one.stdout | default('of-' ~ inventory_hostname) }} >> {{ log }}
"#;

fn all_steps() -> Vec<String> {
    let mut lines = vec!["once".to_owned()];
    for host in ["a", "b"] {
        for line in
            ["one-H", "item-1-H", "item-2-H", "item-3-H", "fails-H", "last-of-H", "handled-of-H"]
        {
            lines.push(line.replace('H', host));
        }
    }
    lines.sort();
    lines
}

#[test]
fn resume_repeats_no_command_when_killed_at_any_moment() {
    let mut resumed_runs = 0;
    // Lines in the log, and milliseconds after that.
    for moment in [(0, 60), (0, 150), (1, 0), (2, 20), (4, 60), (5, 0), (7, 10), (9, 0), (12, 60)] {
        let test = playbook(STEPS);
        let mut run = play(&test).start();
        while log(&test).len() < moment.0 && run.status().is_none() {
            thread::sleep(Duration::from_millis(2));
        }
        thread::sleep(Duration::from_millis(moment.1));
        kill(&test, &mut run);
        if test.journals().is_empty() {
            assert_eq!(log(&test), Vec::<String>::new(), "a command ran before the journal began");
            continue;
        }
        let list = test.args("runs").run();
        if list.contains("finished") {
            continue;
        }
        assert!(list.contains("dead"), "{list}");
        resumed_runs += usize::from(!log(&test).is_empty());
        let mut resumed = test.args("resume").start().end();
        if resumed.contains("its result is unknown") {
            // The log shows whether the command has run.
            let choice = if log(&test).len() > ended_commands(&test) { "skip" } else { "run" };
            resumed = test.args("resume --in-doubt").arg(choice).start().end();
        }
        assert!(resumed.is_success(), "at {moment:?}: {resumed}");
        // Skipped commands have no output, so that lines may differ, but none is there twice.
        let log = sorted_log(&test);
        let journal = read_journal(&test);
        assert_eq!(log.len(), all_steps().len(), "at {moment:?}: {log:?}\n{resumed}\n{journal}");
        test.args("runs").stdout_contains("finished").run();
    }
    assert!(resumed_runs > 0, "no run was killed between its first and its last command");
}

#[test]
fn resume_restores_registered_variables_facts_and_notifications() {
    let gate = "- {name: gate, wait_for: {path: '{{ playbook_dir }}/go'}}\n    - name: last\n";
    let test = playbook(&STEPS.replace("- name: last\n", gate));
    kill_at(&test, "TASK [gate]", 5);
    test.file("go", "").args("resume").run();
    assert_eq!(sorted_log(&test), all_steps());
    assert_eq!(test.read("a"), "of-a");
    let show = test.args("show").stdout_contains("resumed by");
    show.stdout_contains("finished with exit code 0").run();
}

#[test]
fn resume_continues_each_host_at_its_task_with_free_strategy() {
    let test = playbook(
        r#"
- hosts: all
  gather_facts: false
  strategy: free
  vars: {log: "{{ playbook_dir }}/log"}
  tasks:
    - name: one
      shell: echo one-{{ inventory_hostname }} >> {{ log }}; echo of-{{ inventory_hostname }}
      register: one
      notify: handle
    - name: b comes later
      wait_for: {path: "{{ playbook_dir }}/go", timeout: 60}
      when: inventory_hostname == 'b'
    - name: two
      shell: echo two-{{ one.stdout }} >> {{ log }}
  handlers:
    - name: handle
      shell: echo handled-{{ one.stdout }} >> {{ log }}
"#,
    );
    // Host a has ended, and host b waits in the second task.
    kill_at(&test, "RUNNING HANDLER [handle]", 4);
    let before = sorted_log(&test);
    assert_eq!(before, ["handled-of-a", "one-a", "one-b", "two-of-a"]);
    test.file("go", "").args("resume").run();
    let log = log(&test);
    assert_eq!(log[before.len()..], ["two-of-b", "handled-of-b"], "{log:?}");
}

#[test]
fn running_run_is_not_resumed_but_named() {
    let test = playbook(
        "
- hosts: a
  gather_facts: false
  tasks:
    - shell: echo begun >> {{ playbook_dir }}/log
    - wait_for: {path: '{{ playbook_dir }}/go', timeout: 60}
",
    );
    let mut run = play(&test).start();
    run.wait_until("begun", || !log(&test).is_empty());
    test.args("resume").code(1).stderr_contains("has not ended yet").run();
    test.file("go", "");
    let output = run.end();
    assert!(output.is_success(), "{output}");
}

#[test]
fn resume_refuses_to_repeat_command_with_unknown_result() {
    let test = playbook(
        "
- hosts: a
  gather_facts: false
  tasks:
    - name: slow
      shell: echo begun >> {{ playbook_dir }}/log; sleep 600
    - name: after
      shell: echo after >> {{ playbook_dir }}/log
",
    );
    let mut run = play(&test).start();
    run.wait_until("begun", || !log(&test).is_empty());
    kill(&test, &mut run);
    let output = test.args("resume").code(1).run();
    assert!(output.contains("'slow' (shell, "), "{output}");
    assert_eq!(log(&test), ["begun"]);
    test.args("resume --in-doubt skip").run();
    assert_eq!(log(&test), ["begun", "after"]);
}

#[test]
fn resume_continues_failed_run_at_failed_host_and_task() {
    let test = playbook(
        "
- hosts: all
  gather_facts: false
  tasks:
    - shell: echo first-{{ inventory_hostname }} >> {{ playbook_dir }}/log
    - command: test -e {{ playbook_dir }}/{{ inventory_hostname }}.ready
    - shell: echo last-{{ inventory_hostname }} >> {{ playbook_dir }}/log
",
    );
    play(&test.file("b.ready", "")).code(2).run();
    test.args("runs").stdout_contains("failed").run();
    test.file("a.ready", "").args("resume").run();
    assert_eq!(sorted_log(&test), ["first-a", "first-b", "last-a", "last-b"]);
    let output = test.args("resume").start().end();
    assert!(output.contains("has finished; no matching run found"), "{output}");
}

#[test]
fn resume_repeats_failed_block_without_its_commands() {
    let steps = "
- hosts: all
  gather_facts: false
  any_errors_fatal: FATAL
  vars: {own: '{{ playbook_dir }}/{{ inventory_hostname }}'}
  tasks:
    - block:
        - copy: {content: '', dest: '{{ own }}.state'}
        - shell: echo once-{{ inventory_hostname }} >> {{ playbook_dir }}/log
        - command: test -e {{ own }}.ready
        - command: test -e {{ own }}.state
          changed_when: false
      always:
        - file: {path: '{{ own }}.state', state: absent}
        - shell: echo always-{{ inventory_hostname }} >> {{ playbook_dir }}/log
    - command: test -e {{ playbook_dir }}/end
";
    // With any_errors_fatal, `always` has also removed the state of the hosts that did not fail.
    for (fatal, times) in [("false", 1), ("true", 3)] {
        let test = playbook(&steps.replace("FATAL", fatal));
        let resume = test.args("resume");
        play(&test.file("a.ready", "")).code(2).run();
        resume.code(2).run();
        test.file("b.ready", "");
        // The block succeeds and the task after it fails: the block is not repeated.
        let output = resume.code(2).run();
        assert!(output.contains("end"), "{output}");
        test.file("end", "");
        resume.run();
        let log = log(&test);
        let count = |line: &str| log.iter().filter(|known| *known == line).count();
        assert_eq!((count("once-a"), count("once-b")), (1, 1), "{log:?}");
        assert_eq!((count("always-a"), count("always-b")), (times, 3), "{log:?}");
    }
}

const FAILING: &str = "- hosts: a\n  gather_facts: false\n  tasks:\n    - command: 'false'\n";

#[test]
fn resume_refuses_changed_playbook_unless_asked() {
    let test = playbook(FAILING);
    play(&test).code(2).run();
    test.file("site.yml", FAILING.replace("'false'", "'true'"));
    let output = test.args("resume").code(1).run();
    assert!(output.contains("files have changed since the run began"), "{output}");
    test.args("resume --changed").run();
}

#[test]
fn accepted_change_is_remembered_until_the_next_one() {
    let test = playbook(FAILING);
    play(&test).code(2).run();
    test.file("site.yml", format!("{FAILING}# accepted\n"));
    test.args("resume --changed").code(2).run();

    test.args("resume").code(2).run();

    test.file("site.yml", FAILING);
    assert!(test.args("resume").code(1).run().contains("files have changed"));
}

#[test]
fn resume_refuses_changed_inventories_variables_and_templates() {
    let site = "
- hosts: a
  gather_facts: false
  vars_files: ['{{ kind }}.yml']
  tasks:
    - template: {src: page.j2, dest: '{{ playbook_dir }}/page'}
    - include_tasks: tasks/{{ kind }}.yml
    - command: 'false'
";
    let files = [
        ("hosts.ini", "a\n"),
        ("group_vars/all.yml", "kind: plain\n"),
        ("vars/plain.yml", "colour: blue\n"),
        ("templates/page.j2", "{{ colour }}\n"),
        ("tasks/plain.yml", "- debug: {msg: '{{ colour }}'}\n"),
    ];
    for (changed, content) in files {
        let test = playbook(site);
        for (name, content) in files {
            test.file(name, content);
        }
        test.args("site.yml -i hosts.ini -c local --journal").code(2).run();
        test.file(changed, format!("{content}# another line\n"));
        let output = test.args("resume").code(1).run();
        assert!(output.contains(changed), "{changed}: {output}");
    }
}

#[test]
fn resume_ignores_logs_and_notes_next_to_included_files() {
    let test = playbook(
        "
- hosts: a
  gather_facts: false
  vars: {hook: steps, settings: values}
  tasks:
    - include_tasks: '{{ hook }}'
    - include_vars: '{{ settings }}'
    - command: test -e {{ playbook_dir }}/repaired
",
    );
    let included = [("steps", "- debug:\n"), ("values", "colour: blue\n")];
    for (name, content) in included {
        test.file(name, content);
    }
    test.file("run.log", "").file("NOTES.md", "- ask the team\n");
    play(&test).code(2).run();
    for (name, content) in included {
        test.file(name, format!("{content}# another line\n"));
        let output = test.args("resume").code(1).run();
        assert!(output.contains(&format!("/{name}")), "{output}");
        test.file(name, content);
    }
    test.file("run.log", "PLAY RECAP\n").file("NOTES.md", "- asked\n").file("repaired", "");
    test.args("resume").run();
}

#[test]
fn run_has_journal_when_included_file_changes_clusters() {
    let test = playbook(
        "- hosts: a\n  gather_facts: false\n  tasks:\n    - include_tasks: '{{ name }}.yml'\n      when: false\n",
    );
    let play = test.args("site.yml -i a, -c local");
    test.file("quiet.yml", "- debug:\n");
    play.run();
    assert!(!test.runs().exists(), "a run that changes no cluster has a journal");
    test.file("drain.yml", "- block:\n    - kubectl_drain: {state: drained}\n");
    play.run();
    assert!(test.journal().exists());
}

#[test]
fn journal_is_private_and_has_no_secrets() {
    let test = playbook(
        "
- hosts: a
  gather_facts: false
  tasks:
    - command: echo {{ db_password }} {{ plain }}
      no_log: true
      register: hidden
      changed_when: false
    - copy: {content: '{{ hidden.stdout }}', dest: '{{ playbook_dir }}/out', mode: '0600'}
      no_log: true
    - command: test -e {{ playbook_dir }}/ready
",
    );
    play(&test).args("-e db_password=sesame-4711 -e plain=visible").code(2).run();
    let journal = read_journal(&test);
    assert!(!journal.contains("sesame-4711"), "{journal}");
    assert!(journal.contains("visible"));
    let mode = |path: &Path| fs::metadata(path).expect("metadata").permissions().mode() & 0o777;
    let path: PathBuf = test.journal();
    assert_eq!(mode(&path), 0o600);
    assert_eq!(mode(path.parent().expect("a directory")), 0o700);
    // Secrets have to be given again, and tasks that used them run again.
    let output = test.file("ready", "").args("resume").start().end();
    assert!(output.contains("db_password"), "{output}");
    test.args("resume -e db_password=sesame-4711").run();
    assert_eq!(test.read("out"), "sesame-4711 visible");
}

#[test]
fn journal_is_read_when_last_line_is_incomplete() {
    let test = playbook(FAILING);
    play(&test).code(2).run();
    let path = test.journal();
    let mut journal = fs::read(&path).expect("cannot read the journal");
    journal.truncate(journal.len() - 9);
    fs::write(&path, journal).expect("cannot write the journal");
    test.args("runs").stdout_contains("dead").run();
    test.args("resume").code(2).run();
    test.args("runs").stdout_contains("failed").run();
}
