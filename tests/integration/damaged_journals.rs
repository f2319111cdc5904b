//! Journals with lines that are not records: each command names them, and `resume` repeats nothing unasked.

use std::fs;
use std::path::PathBuf;

use crate::support::test::Test;

const PLAYBOOK: &str = "- hosts: all
  gather_facts: false
  tasks:
    - shell: echo ran >>{{ playbook_dir | quote }}/count
    - command: test -e {{ playbook_dir | quote }}/flag
";

/// Returns the path of the journal of a run that has failed at its second task.
fn failed_run(inventory: &str) -> (Test, PathBuf) {
    let test =
        Test::new().file("site.yml", PLAYBOOK).file(inventory, "a ansible_connection=local\n");
    let test = test.env("KUP_PLAY_STATE_DIR", test.path("state"));
    test.args("site.yml --journal -i").arg(inventory).code(2).run();
    let run = fs::read_dir(test.path("state/runs")).expect("runs").flatten().next().expect("a run");
    (test.file("flag", ""), run.path().join("journal.jsonl"))
}

#[test]
fn resume_refuses_whichever_line_is_damaged() {
    let (test, path) = failed_run("hosts");
    let journal = fs::read_to_string(&path).expect("a journal");
    let damages: [fn(&str) -> String; 3] = [
        |line| "\0".repeat(line.len()),
        |line| line[..line.len() - 1].to_owned(),
        |line| line.replacen("\"at\"", "\"a#\"", 1),
    ];
    for index in 0..journal.lines().count() {
        for damage in damages {
            let line = |(at, line): (usize, &str)| if at == index { damage(line) } else { line.to_owned() } + "\n";
            fs::write(&path, journal.lines().enumerate().map(line).collect::<String>())
                .expect("written");
            let named = format!("cannot read line {} of {}", index + 1, path.display());
            test.args("resume --yes --in-doubt run").code(1).stderr_contains(&named).run();
        }
    }
    assert_eq!(test.read("count"), "ran\n");
}

#[test]
fn each_reader_names_damaged_lines() {
    let (test, path) = failed_run("hosts");
    let journal = fs::read_to_string(&path).expect("a journal");
    fs::write(&path, journal.replace("\"record\":\"ended\"", "#")).expect("written");
    for command in
        ["runs", "runs --format json", "report", "report --format junit", "show", "replay"]
    {
        test.args(command).stderr_contains("the journal is damaged").run();
    }
    test.args("report").stdout_contains("The state is not known").run();
    test.args("resume --yes --damaged --in-doubt run")
        .stderr_contains("the journal is damaged")
        .run();
    assert_eq!(test.read("count"), "ran\nran\n");
}

#[test]
fn run_without_its_first_record_is_not_passed_over_silently() {
    let (test, path) = failed_run("hosts");
    fs::write(&path, format!("#{}", fs::read_to_string(&path).expect("a journal")))
        .expect("written");
    for command in ["resume --yes -i hosts", "report -i hosts"] {
        test.args(command).code(1).stderr_contains("its first record is damaged").run();
    }
}

#[test]
fn line_beyond_the_limit_is_named() {
    let (test, path) = failed_run("hosts");
    let file = fs::OpenOptions::new().write(true).open(&path).expect("a journal");
    file.set_len(129 << 20).expect("a sparse file");
    let test = test.stderr_contains("exceeds the limit of 128 MiB");
    test.args("runs").run();
    test.args("resume --yes").code(1).run();
}

#[test]
fn command_of_a_report_is_quoted_for_a_shell() {
    let inventory = "my prod's $(touch x)/hosts";
    let (test, _) = failed_run(inventory);
    let report = test.args("report --format json").run().stdout;
    let report: serde_json::Value = serde_json::from_str(&report).expect("JSON");
    let words = shlex::split(report["command"].as_str().expect("a command")).expect("words");
    assert_eq!(words, ["site.yml", "-i", inventory]);
}
