//! Runs that are interrupted by a signal: running tasks end, and no other task begins.

use crate::support::journal::records;
use crate::support::run::{Output, Run};
use crate::support::test::Test;

/// Runs a play on six hosts, two at a time, and interrupts it when a task has begun. Returns the
/// lines that its tasks have written, and the output.
fn interrupt(signal: &str, keywords: &str, tasks: &str) -> (Vec<String>, Output) {
    let test = Test::new();
    let tasks = tasks.replace("LOG", &test.path("log").display().to_string());
    let test = test.file(
        "site.yml",
        format!(
            "- hosts: all\n  connection: local\n  gather_facts: false\n{keywords}  tasks:\n{tasks}"
        ),
    );
    let lines = || -> Vec<String> { test.read("log").lines().map(str::to_owned).collect() };
    let mut run = test.args("site.yml -i w[1:6], -f 2").start();
    run.wait_until("a task has begun", || !lines().is_empty());
    let output = stop(&test, run, signal);
    (lines(), output)
}

/// Sends a signal, and lets the running tasks end when the program has noticed it.
fn stop(test: &Test, mut run: Run, signal: &str) -> Output {
    run.signal(signal);
    run.wait_for("stopping after the running tasks");
    test.file("log.go", "");
    let output = run.end();
    assert_eq!(output.code, Some(99), "{output}");
    output
}

const SLOW: &str =
    "    - shell: echo begun >> LOG; until test -e LOG.go; do sleep 0.05; done; echo ended >> LOG
    - shell: echo next >> LOG
";

fn assert_running_tasks_ended(lines: &[String], output: &Output) {
    let count = |word: &str| lines.iter().filter(|line| *line == word).count();
    assert!((1..=2).contains(&count("begun")), "{lines:?}\n{output}");
    assert_eq!(count("begun"), count("ended"), "{lines:?}\n{output}");
    assert_eq!(count("next"), 0, "{lines:?}\n{output}");
}

#[test]
fn interrupted_run_waits_for_running_tasks_only() {
    for signal in ["INT", "TERM", "HUP"] {
        let (lines, output) = interrupt(signal, "", SLOW);
        assert_running_tasks_ended(&lines, &output);
        assert!(output.contains("PLAY RECAP"), "{output}");
    }
}

#[test]
fn interrupted_run_begins_no_other_host_with_free_strategies() {
    for strategy in ["free", "host_pinned"] {
        let (lines, output) = interrupt("INT", &format!("  strategy: {strategy}\n"), SLOW);
        assert_running_tasks_ended(&lines, &output);
    }
}

#[test]
fn interrupted_run_begins_no_other_loop_item() {
    let tasks = "    - shell: echo begun >> LOG; until test -e LOG.go; do sleep 0.05; done; sleep 1; echo ended >> LOG
      loop: [1, 2, 3, 4, 5, 6, 7, 8]
      run_once: true
";
    let (lines, output) = interrupt("INT", "", tasks);
    // The second item may begin before the host has learnt of the signal.
    assert!(lines.len() <= 4 && lines.len() % 2 == 0, "{lines:?}\n{output}");
}

#[test]
fn interrupted_run_retries_no_task() {
    let tasks = "    - shell: echo begun >> LOG; exit 1
      run_once: true
      register: tried
      until: tried is succeeded
      retries: 5
      delay: 600
";
    let (lines, output) = interrupt("INT", "", tasks);
    assert_eq!(lines, ["begun"], "{output}");
}

#[test]
fn interrupted_run_waits_for_async_tasks_and_runs_no_handler() {
    let tasks = "    - shell: echo begun >> LOG; until test -e LOG.go; do sleep 0.05; done; echo ended >> LOG
      async: 600
      poll: 1
      run_once: true
      notify: after
  handlers:
    - name: after
      shell: echo next >> LOG
";
    let (lines, output) = interrupt("INT", "", tasks);
    assert_eq!(lines, ["begun", "ended"], "{output}");
    assert!(output.contains("ASYNC OK"), "{output}");
}

#[test]
fn interrupted_upgrade_of_several_clusters_waits_for_running_tasks() {
    let test = Test::new();
    let log = test.path("log").display().to_string();
    let tasks = SLOW.replace("LOG", &log);
    let host = "all:\n  hosts: {a: {ansible_connection: local}}\n";
    // The command only runs copies of its own playbook.
    test.args("init .").run();
    let copy = test.read("upgrade.yml");
    let slow = format!("- hosts: all\n  gather_facts: false\n  tasks:\n{tasks}\n{copy}");
    let test = test
        .file("upgrade.yml", slow)
        .file("clusters/one.yml", host)
        .file("clusters/two.yml", host);
    let mut run = test.args("upgrade --to 1.36 --yes --clusters clusters").start();
    run.wait_until("a task has begun", || test.read("log").contains("begun"));
    let output = stop(&test, run, "INT");
    assert_eq!(test.read("log"), "begun\nended\n", "{output}");
    assert!(output.contains("not started: two"), "{output}");
}

#[test]
fn timeout_is_reported_instead_of_the_terminated_command() {
    let play = "- hosts: all\n  gather_facts: false\n  tasks:
    - {command: sleep 600, timeout: 1, register: slept, ignore_errors: true}
    - assert: {that: slept is timedout}\n";
    Test::new().file("site.yml", play).args("site.yml -c local -f 20 -i w[1:20],").run();
}

/// A command that never ends while the test runs.
const ENDLESS: &str = "touch begun; while test -e begun; do sleep 0.05; done";

#[test]
fn signal_ends_loading_with_the_status_of_an_interrupted_run() {
    for (signal, command) in
        [("TERM", "site.yml"), ("INT", "site.yml"), ("TERM", "run all -m ping")]
    {
        let test = Test::new()
            .file("site.yml", "- hosts: all\n")
            .executable("inventory", &format!("#!/bin/sh\n{ENDLESS}\n"));
        let mut run = test.args(command).args("-i inventory").start();
        run.wait_until("the inventory is read", || test.path("begun").exists());
        run.signal(signal);

        let output = run.end();
        assert_eq!(output.code, Some(99), "{output}");
        assert!(output.contains("interrupted before the run began"), "{output}");
    }
}

/// Interrupts a play while it renders `slow`, which creates the file `begun` and then never ends.
fn interrupt_rendering(slow: &str, play: &str) -> Test {
    let loops = "{% for _ in range(9999) %}".repeat(3);
    let busy = format!("{loops}{{% set last = first %}}{}", "{% endfor %}".repeat(3));
    let test = Test::new()
        .file(
            "group_vars/all.yml",
            format!("slow: \"{{{{ {slow} }}}}\"\nfirst: 1\nbusy: '{busy}'\n"),
        )
        .file("site.yml", format!("- hosts: all\n  gather_facts: false\n{play}"));
    let mut run = test.args("site.yml -c local -i w1, --journal").start();
    run.wait_until("the rendering has begun", || test.path("begun").exists());
    run.signal("TERM");

    let output = run.end();
    assert_eq!(output.code, Some(99), "{output}");
    assert!(output.contains("PLAY RECAP"), "{output}");
    let last = records(&test.journal()).pop().expect("a record");
    assert_eq!(last["record"], "end", "{last}");
    test
}

const BUSY: &str = "lookup('pipe', 'touch begun') ~ busy";

#[test]
fn signal_ends_rendering_and_closes_the_journal() {
    for play in [
        "  tasks: [debug: {var: slow}]",
        "  tasks: [{debug: {}, name: '{{ slow }}'}]",
        "  strategy: free\n  tasks: [{debug: {}, name: '{{ slow }}'}]",
        "  vars_files: ['{{ slow if inventory_hostname == \"w1\" else \"group_vars/all.yml\" }}']\n  tasks: [debug: {}]",
    ] {
        interrupt_rendering(BUSY, play);
    }
}

#[test]
fn abandoned_lookup_gives_its_task_no_result() {
    let slow = format!("lookup('pipe', '{ENDLESS}', errors='ignore')");
    let tasks =
        "  tasks: [{name: write, copy: {content: 'x{{ slow }}', dest: out}, ignore_errors: true}]";
    let test = interrupt_rendering(&slow, tasks);
    assert!(!test.path("out").exists());
    assert_eq!(test.begun("write", "w1"), 0);
}

#[test]
fn running_task_renders_its_conditions_after_a_signal() {
    let tasks = "    - shell: echo begun >> LOG; until test -e LOG.go; do sleep 0.05; done; exit 1
      register: ended
      failed_when: ended.rc != 1
      run_once: true
";
    let (_, output) = interrupt("TERM", "", tasks);
    assert!(output.contains("changed: [w1]"), "{output}");
}
