//! A new procedure needs a directory of playbooks and one line: help, completion and reports know it.

use std::ffi::OsString;

use serde_json::json;

use super::commands;
use crate::journal::testing::written;
use crate::journal::{History, State, Summary};
use crate::upgrade::playbooks::builtin;
use crate::upgrade::procedures::Procedure;
use crate::upgrade::report::RunReport;

const PROCEDURES: &[Procedure] =
    &[Procedure::new("rotate-keys", "key rotation", "Replaces the keys")
        .with_prompt("rotate_confirm")];

#[test]
fn directory_becomes_a_playbook() {
    let files = builtin::with_entries(&[("procedures/rotate-keys/main.yml", "- hosts: all\n")]);
    let entry =
        files.iter().find(|file| file.path == PROCEDURES[0].playbook()).expect("a playbook");
    assert_eq!(
        entry.text,
        "# kup-play: rotate-keys.yml\n- import_playbook: procedures/rotate-keys/main.yml\n"
    );
}

#[test]
fn help_lists_the_procedure() {
    let help =
        commands::playbooks(&commands::with_procedures(PROCEDURES)).render_help().to_string();
    assert!(help.contains("  rotate-keys   Replaces the keys\n"), "{help}");
}

#[test]
fn completion_offers_the_procedure_and_its_options() {
    let complete = |line: &str| -> Vec<OsString> {
        let mut program = commands::program(&commands::with_procedures(PROCEDURES));
        let words: Vec<OsString> = line.split(' ').map(OsString::from).collect();
        let last = words.len() - 1;
        let found =
            clap_complete::engine::complete(&mut program, words, last, None).expect("candidates");
        found.iter().map(|candidate| candidate.get_value().to_owned()).collect()
    };
    assert_eq!(complete("kup-play rota"), ["rotate-keys"]);
    assert_eq!(complete("kup-play rotate-keys --ye"), ["--yes"]);
}

#[test]
fn reports_name_the_procedure() {
    let mut commands = commands::with_procedures(PROCEDURES).into_iter();
    let command = commands.find(|command| command.name == "rotate-keys").expect("a command");
    let matches = command.definition().get_matches_from(["kup-play", "--yes", "-i", "prod.yml"]);
    let options = commands::procedure::parse(&PROCEDURES[0], &matches).expect("options").options;
    let start = json!({"record": "run", "version": 1, "id": "r", "at": "2026-01-01T00:00:00Z", "operator": "", "folder": "",
        "playbooks": options.playbooks, "options": options, "files": [], "extra_vars": [], "withheld": []});
    let journal = written(&[start], "");
    let history = History::read(journal.path()).expect("a journal").expect("a history");
    let run =
        Summary { id: "r".to_owned(), state: State::Finished, history: Ok(History::default()) };
    let report = RunReport::new(&run, &history);
    assert!(report.summary().starts_with("The key rotation "), "{}", report.summary());
    assert_eq!(report.command, "rotate-keys -i prod.yml");
}
