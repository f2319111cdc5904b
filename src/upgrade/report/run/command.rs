//! Command line of a run, as a person would type it.

use std::borrow::Cow;

use serde_json::{Map, Value as Json};

use super::extent::Selection;
use crate::journal::Start;
use crate::template::normal_path;
use crate::upgrade::options::{OPERATOR_RUN, quoted};

/// Variables for `--to`, in journals that do not have the option itself.
const TARGETS: [&str; 3] = ["kube_version", "rollback_version", "verify_version"];
/// Playbooks that people run one after the other.
const PHASES: [&str; 5] = ["backup", "upgrade-cp", "upgrade-worker", "verify", "rollback"];
/// Options that select what a playbook does, and where they are stored.
const SELECTIONS: [(&str, &str); 3] =
    [("--limit", "/common/limit"), ("--tags", "/tags"), ("--skip-tags", "/skip_tags")];

/// Returns what a run is called before its tasks tell.
pub(super) fn noun(start: &Start) -> &str {
    if let Some(noun) = start.options["noun"].as_str() {
        return noun;
    }
    // Journals of 0.1.0 have only the name of the playbook.
    let name = start.playbooks.first().and_then(|path| path.file_stem()?.to_str());
    match name.filter(|_| is_of_command(start)) {
        Some(noun @ ("upgrade" | "rollback" | "backup" | "maintenance")) => noun,
        Some("verify") => "verification",
        _ => "run",
    }
}

/// Returns the version that the user has named.
pub(super) fn target(start: &Start) -> Option<String> {
    let to = start.options["to"].as_str().map(str::to_owned);
    to.or_else(|| start.extra_vars.iter().rev().find_map(|text| variable(text, &TARGETS)))
}

pub(super) fn selection(start: &Start) -> Selection {
    let Some(path) = start.playbooks.last().map(|path| path.to_string_lossy()) else {
        return Selection::All;
    };
    let path = playbook_name(&path);
    let (directory, name) = path.split_at(path.rfind('/').map_or(0, |end| end + 1));
    let name = name.trim_end_matches(".yml");

    let tags = strings(&start.options["tags"]);
    let skipped = strings(&start.options["skip_tags"]);
    if name == "upgrade" && !(tags.is_empty() && skipped.is_empty()) {
        return Selection::Tags {
            command: if is_of_command(start) { name.to_owned() } else { quoted(&path) },
            tags,
            skipped,
        };
    }
    let is_phase = name.starts_with("upgrade-") || start.options["noun"].is_string();
    if is_of_command(start) || !is_phase || !PHASES.contains(&name) {
        return Selection::All;
    }
    Selection::Playbook { directory: directory.to_owned(), name: name.to_owned() }
}

/// Returns the user's files that have replaced built-in ones.
pub(super) fn own_files(start: &Start) -> Vec<String> {
    strings(&start.options["overlay"]["files"])
}

fn strings(list: &Json) -> Vec<String> {
    list.as_array().into_iter().flatten().filter_map(Json::as_str).map(str::to_owned).collect()
}

/// Returns whether a command of kup-play chose the playbook, not the user.
fn is_of_command(start: &Start) -> bool {
    start.options["of_command"] == true
}

pub(super) fn is_of_operator(start: &Start) -> bool {
    start.extra_vars.iter().any(|text| variable(text, &[OPERATOR_RUN]).is_some())
}

/// Returns the command of a run, without the name of the program.
pub(super) fn command(start: &Start) -> String {
    with_options(start, &[&[("-i", "/common/inventory")], &SELECTIONS[..]].concat())
        + &step_option(start)
}

/// Returns the command that starts a run anew, without the options that each command for its cluster needs.
pub(super) fn repetition(start: &Start) -> String {
    with_options(start, &SELECTIONS) + &step_option(start) + update_option(start)
}

/// Returns the options of an upgrade that its next part needs too, each with a space before it.
pub(super) fn part_options(start: &Start) -> String {
    step_option(start) + update_option(start)
}

fn step_option(start: &Start) -> String {
    let step = start.extra_vars.iter().rev().find_map(|text| variable(text, &["upgrade_step"]));
    match step.filter(|step| step != "whole") {
        Some(step) if is_of_command(start) => format!(" --{step}"),
        Some(step) => format!(" -e upgrade_step={step}"),
        None => String::new(),
    }
}

fn update_option(start: &Start) -> &'static str {
    let is_set = |text: &String| {
        serde_json::from_str::<Json>(text).is_ok_and(|all| all["update_hosts"] == true)
    };
    match start.extra_vars.iter().any(is_set) {
        true if is_of_command(start) => " --update-hosts",
        true => " -e update_hosts=true",
        false => "",
    }
}

/// `options` has the names of options, and where they are stored.
fn with_options(start: &Start, options: &[(&str, &str)]) -> String {
    let is_of_command = is_of_command(start);
    let mut words: Vec<String> = Vec::new();
    for path in &start.playbooks {
        let path = path.display().to_string();
        let name = playbook_name(&path);
        words.push(match name.strip_suffix(".yml").filter(|_| is_of_command) {
            Some(command) => start.options["words"].as_str().unwrap_or(command).to_owned(),
            None => quoted(&name),
        });
    }
    words.extend(
        target(start).into_iter().flat_map(|version| ["--to".to_owned(), quoted(&version)]),
    );
    // The words of such a command stand for its tags.
    let has_own_words = is_of_command && start.options["words"].is_string();
    for (option, place) in
        options.iter().filter(|(option, _)| *option != "--tags" || !has_own_words)
    {
        let values = start.options.pointer(place).and_then(Json::as_array).into_iter().flatten();
        for value in values.filter_map(Json::as_str) {
            words.extend([(*option).to_owned(), quoted(value)]);
        }
    }
    words.join(" ")
}

/// Returns the first of these variables in the value of an option `-e`.
fn variable(variables: &str, names: &[&str]) -> Option<String> {
    let variables: Map<String, Json> = serde_json::from_str(variables).ok()?;
    let value = names.iter().find_map(|name| variables.get(*name)?.as_str());
    value.filter(|value| !value.is_empty()).map(str::to_owned)
}

/// Returns the name of a built-in playbook, or of a file that it includes, and other paths as they are. The program
/// writes its playbooks to `playbooks/VERSION-HASH` in its own directory.
pub(crate) fn playbook_name(path: &str) -> Cow<'_, str> {
    let is_copy = |name: &str| {
        name.rsplit_once('-').is_some_and(|(version, hash)| {
            version.starts_with(|c: char| c.is_ascii_digit())
                && hash.len() == 8
                && hash.chars().all(|c| c.is_ascii_hexdigit())
        })
    };
    let name = path.split_once("/kup-play/playbooks/").or_else(|| path.split_once("/playbooks/"));
    let name = name.and_then(|(_, rest)| rest.split_once('/'));
    match name {
        Some((directory, name)) if is_copy(directory) => normal_path(name).into(),
        _ => path.into(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn start(playbook: &str, options: &Json, variables: &Json) -> Start {
        let start = json!({"version": 1, "id": "", "at": "", "operator": "", "folder": "", "options": options,
            "playbooks": [playbook], "files": [], "extra_vars": [variables.to_string()], "withheld": []});
        serde_json::from_value(start).expect("a start")
    }

    #[test]
    fn built_in_playbooks_have_the_names_of_their_commands() {
        let path = "/home/ops/.local/state/kup-play/playbooks/0.2.0-12ab34cd/upgrade.yml";
        let options =
            json!({"common": {"inventory": ["prod.yml"]}, "tags": ["backup"], "of_command": true});
        let variables = json!({"kube_version": "1.36", "upgrade_confirm": false});
        assert_eq!(
            command(&start(path, &options, &variables)),
            "upgrade --to 1.36 -i prod.yml --tags backup"
        );
        assert_eq!(command(&start(path, &json!({}), &json!({}))), "upgrade.yml");
        assert_eq!(
            command(&start("/srv/playbooks/my-site/a.yml", &json!({}), &json!({}))),
            "/srv/playbooks/my-site/a.yml"
        );
    }

    #[test]
    fn command_has_the_step_of_an_upgrade() {
        let options = json!({"of_command": true});
        for (step, expected) in
            [("soak", "upgrade --soak"), ("finish", "upgrade --finish"), ("whole", "upgrade")]
        {
            assert_eq!(
                command(&start("upgrade.yml", &options, &json!({"upgrade_step": step}))),
                expected
            );
        }
    }
}
