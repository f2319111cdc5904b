//! Command line of a run, as a person would type it.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::{Map, Value as Json};

use super::extent::Selection;
use crate::journal::Start;
use crate::template::normal_path;
use crate::upgrade::options::{OPERATOR_RUN, quoted};
use crate::upgrade::playbooks::builtin;

/// Variables for `--to`, in journals that do not have the option itself.
const TARGETS: [&str; 3] = ["kube_version", "rollback_version", "verify_version"];
/// Playbooks that people run one after the other.
const PHASES: [&str; 5] = ["backup", "upgrade-cp", "upgrade-worker", "verify", "rollback"];

/// The options in a journal that reports read. Journals of earlier versions lack some.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Options {
    pub common: Common,
    pub overlay: Option<Overlay>,
    tags: Vec<String>,
    skip_tags: Vec<String>,
    /// Whether a command of kup-play chose the playbook, not the user.
    of_command: bool,
    noun: Option<String>,
    /// The command, if it is not the name of the playbook.
    words: Option<String>,
    to: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Common {
    pub inventory: Vec<String>,
    limit: Vec<String>,
}

#[derive(Deserialize)]
pub(super) struct Overlay {
    /// The user's files that have replaced built-in ones.
    pub files: Vec<String>,
}

pub(super) fn options(start: &Start) -> Options {
    Options::deserialize(&start.options).unwrap_or_default()
}

/// Returns what a run is called before its tasks tell.
pub(super) fn noun(start: &Start) -> String {
    let Options { noun, of_command, .. } = options(start);
    // Journals of 0.1.0 have only the name of the playbook.
    let name = start.playbooks.first().and_then(|path| path.file_stem()?.to_str());
    let of_playbook = match name.filter(|_| of_command) {
        Some(noun @ ("upgrade" | "rollback" | "backup" | "maintenance")) => noun,
        Some("verify") => "verification",
        _ => "run",
    };
    noun.unwrap_or_else(|| of_playbook.to_owned())
}

/// Returns the version that the user has named.
pub(super) fn target(start: &Start) -> Option<String> {
    let to = options(start).to;
    to.or_else(|| start.extra_vars.iter().rev().find_map(|text| variable(text, &TARGETS)))
}

pub(super) fn selection(start: &Start) -> Selection {
    let Some(path) = start.playbooks.last().map(|path| path.to_string_lossy()) else {
        return Selection::All;
    };
    let path = playbook_name(&path);
    let (directory, name) = path.split_at(path.rfind('/').map_or(0, |end| end + 1));
    let name = name.trim_end_matches(".yml");

    let Options { tags, skip_tags: skipped, of_command, noun, .. } = options(start);
    if name == "upgrade" && !(tags.is_empty() && skipped.is_empty()) {
        let command = if of_command { name.to_owned() } else { quoted(&path) };
        return Selection::Tags { command, tags, skipped };
    }
    let is_phase = name.starts_with("upgrade-") || noun.is_some();
    if of_command || !is_phase || !PHASES.contains(&name) {
        return Selection::All;
    }
    Selection::Playbook { directory: directory.to_owned(), name: name.to_owned() }
}

pub(super) fn is_of_operator(start: &Start) -> bool {
    start.extra_vars.iter().any(|text| variable(text, &[OPERATOR_RUN]).is_some())
}

/// Returns the command of a run, without the name of the program.
pub(super) fn command(start: &Start) -> String {
    let to = target(start).map(|version| format!("--to {}", quoted(&version)));
    with_options(start, to, &options(start).common.inventory) + &step_option(start)
}

/// Returns the command that starts a run anew, without the options that each command for its cluster needs. `chosen` is the
/// version that an upgrade has chosen: once the cluster has it, `--to minor` means the next one.
pub(super) fn repetition(start: &Start, chosen: Option<&str>) -> String {
    let parts = part_options(start);
    let chosen = chosen.filter(|_| !parts.contains("--finish")).map(str::to_owned);
    let to = match options(start).of_command {
        true => {
            chosen.or_else(|| target(start)).map(|version| format!("--to {}", quoted(&version)))
        }
        false => TARGETS.iter().find_map(|name| {
            let typed = start.extra_vars.iter().rev().find_map(|text| variable(text, &[name]))?;
            Some(format!("-e {name}={}", quoted(chosen.as_ref().unwrap_or(&typed))))
        }),
    };
    with_options(start, to, &[]) + &parts
}

/// Returns the options of an upgrade that its next part needs too, each with a space before it.
pub(super) fn part_options(start: &Start) -> String {
    step_option(start) + update_option(start)
}

fn step_option(start: &Start) -> String {
    let step = start.extra_vars.iter().rev().find_map(|text| variable(text, &["upgrade_step"]));
    match step.filter(|step| step != "whole") {
        Some(step) if options(start).of_command => format!(" --{step}"),
        Some(step) => format!(" -e upgrade_step={step}"),
        None => String::new(),
    }
}

fn update_option(start: &Start) -> &'static str {
    let is_set = |text: &String| {
        serde_json::from_str::<Json>(text).is_ok_and(|all| all["update_hosts"] == true)
    };
    match start.extra_vars.iter().any(is_set) {
        true if options(start).of_command => " --update-hosts",
        true => " -e update_hosts=true",
        false => "",
    }
}

/// Returns the command with this option for the version, these inventory sources, and the options that select what the playbook does.
fn with_options(start: &Start, to: Option<String>, inventory: &[String]) -> String {
    let Options { common, tags, skip_tags, of_command, words: own, .. } = options(start);
    let mut words: Vec<String> = Vec::new();
    for path in &start.playbooks {
        let path = path.display().to_string();
        let name = playbook_name(&path);
        words.push(match name.strip_suffix(".yml").filter(|_| of_command) {
            Some(command) => own.as_deref().unwrap_or(command).to_owned(),
            None => quoted(&name),
        });
    }
    words.extend(to);

    let mut add = |option: &str, values: &[String]| {
        words.extend(values.iter().map(|value| format!("{option} {}", quoted(value))));
    };
    add("-i", inventory);
    add("--limit", &common.limit);
    // The words of such a command stand for its tags.
    add("--tags", if of_command && own.is_some() { &[] } else { &tags });
    add("--skip-tags", &skip_tags);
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
    let name = path.split_once("/kup-play/playbooks/").or_else(|| path.split_once("/playbooks/"));
    let name = name.and_then(|(_, rest)| rest.split_once('/'));
    match name {
        Some((directory, name)) if builtin::is_copy(directory.as_ref()) => normal_path(name).into(),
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
    fn repetition_names_the_chosen_version() {
        let variables = json!({"kube_version": "minor"});
        for (of_command, expected) in
            [(true, "upgrade --to 1.36.2"), (false, "upgrade.yml -e kube_version=1.36.2")]
        {
            let start = start("upgrade.yml", &json!({"of_command": of_command}), &variables);
            assert_eq!(repetition(&start, Some("1.36.2")), expected);
        }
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
