//! Tags on the command line that no task has. Ansible ignores them, so that a run would do nothing, or skip nothing, and succeed.

use std::collections::BTreeSet;

use serde_json::json;

use super::Settings;
use crate::engine::{LoadError, Prepared};
use crate::exit_code;
use crate::source::{self, Error, suggest};

/// Tags that have a meaning without any task.
const SPECIAL: [&str; 5] = ["all", "always", "never", "tagged", "untagged"];

/// Refuses a tag that no task or hook has, if it resembles one or if nothing else is selected, and warns about other unknown
/// tags. Without `refuses`, it only warns.
pub(crate) fn check(prepared: &mut Prepared, refuses: bool) -> Result<(), LoadError> {
    let (selected, skipped) = (&prepared.settings.tags, &prepared.settings.skip_tags);
    if selected.iter().chain(skipped).all(|tag| SPECIAL.contains(&tag.as_str())) {
        return Ok(());
    }
    let Some(settings) = Settings::new(prepared) else { return Ok(()) };
    let known = settings.known_tags()?;
    // A tag that only the run can render may be any of them.
    let refuses = refuses && !known.iter().any(|tag| settings.templar.is_template(tag));

    let is_known = |tag: &String| known.contains(tag) || SPECIAL.contains(&tag.as_str());
    let selects_nothing = !selected.iter().any(|tag| is_known(tag) && tag != "always");
    let mut warnings = Vec::new();
    for (option, tags, is_futile) in
        [("--tags", selected, selects_nothing), ("--skip-tags", skipped, false)]
    {
        for tag in tags.iter().filter(|tag| !is_known(tag) && (is_futile || !tag.is_empty())) {
            let meant = near_miss(tag, &known);
            let help =
                meant.map_or_else(|| list(&known), |meant| format!("did you mean '{meant}'?"));
            if refuses && (is_futile || meant.is_some()) {
                let error =
                    Error::new(format!("cannot use {option} '{tag}': no task has this tag"));
                return Err(LoadError::from(error.with_help(help)).with_code(exit_code::OPTIONS));
            }
            let warning =
                Error::new(format!("{option} '{tag}' has no effect: no task has this tag"));
            warnings.push(warning.with_help(help).to_string());
        }
    }
    prepared.warnings.extend(warnings);
    Ok(())
}

impl Settings<'_> {
    /// Returns the tags of the playbooks, of the hooks, and of the other files of tasks that settings name.
    fn known_tags(&self) -> Result<BTreeSet<String>, Error> {
        let used = self.prepared.settings.used_settings.as_ref();
        let files = used.map(|used| self.check_files(used, &mut Vec::new())).transpose()?;
        let imports = files
            .iter()
            .flatten()
            .map(|path| json!({"import_tasks": path, "vars": {"moment": "", "active": ""}}));

        let play = json!([{"hosts": "all", "tasks": imports.collect::<Vec<_>>()}]);
        let place = self.play.directory().join("settings");
        self.prepared.reachable_tags(&source::load_str(&play.to_string(), &place)?)
    }
}

/// Returns the tag that an unknown one resembles, as a whole or in one of its words: `workers` resembles `upgrade-worker`.
fn near_miss<'a>(tag: &str, known: &'a BTreeSet<String>) -> Option<&'a str> {
    let tag = tag.to_lowercase();
    let all = || known.iter().map(String::as_str).chain(SPECIAL);
    let resembles = |word: &str| word == tag || suggest(&tag, [word]).is_some();

    let whole = all().find(|own| own.eq_ignore_ascii_case(&tag)).or_else(|| suggest(&tag, all()));
    // Tags are separated by commas, not by spaces.
    let first_of_several = || all().find(|own| tag.split_whitespace().any(|word| word == *own));
    whole
        .or_else(first_of_several)
        .or_else(|| all().find(|own| own.split(['-', '_']).any(resembles)))
}

fn list(known: &BTreeSet<String>) -> String {
    let own: Vec<_> =
        known.iter().map(String::as_str).filter(|tag| !SPECIAL.contains(tag)).collect();
    if own.is_empty() {
        "this playbook has no tags".to_owned()
    } else {
        format!("the tags are {}", own.join(", "))
    }
}
