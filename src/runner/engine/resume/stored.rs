//! The part of a task's outcome that the journal stores: what `resume` and the reports need, without secrets.

use serde_json::{Map, Value as Json};

use super::effects;
use super::recorder::{Ended, Subject};
use crate::engine::result::{self, RETIRED, Result as TaskResult};
use crate::events::{INTERRUPTION, PARTIAL, Status, UNHEALTHY};
use crate::journal;
use crate::playbook::Task;
use crate::secret::{self, Search};
use kup_host::module_utils::{ClusterEffect, Locking, Part};

/// Keys of a result that say how its task has ended.
const STATUS: [&str; 9] =
    ["changed", "failed", "skipped", "unreachable", "attempts", "rc", PARTIAL, UNHEALTHY, RETIRED];
/// Key of a result with its command line.
const COMMAND: &str = "cmd";

pub(super) struct Stored {
    pub result: Map<String, Json>,
    pub variables: Option<Map<String, Json>>,
    pub facts: Option<Map<String, Json>>,
    pub state: Vec<Json>,
    /// A secret part was left out.
    pub is_withheld: bool,
    /// Later tasks may read it.
    pub is_needed: bool,
}

impl Stored {
    pub(super) fn new(subject: &Subject<'_>, ended: &Ended<'_>) -> Self {
        let (task, effects) = (subject.task, ended.effects);
        let is_needed = task.register.is_some()
            || !effects.is_empty()
            || ended.result.contains_key("ansible_facts")
            // A `rescue` section has it as `ansible_failed_result`.
            || task.rescued && ended.status == Status::Failed && subject.search == Search::Probable;
        if subject.no_log {
            let mut result = result::censored(ended.result);
            result.extend(ended.result.get(PARTIAL).map(|flag| (PARTIAL.to_owned(), flag.clone())));
            let (variables, facts, state) = (None, None, Vec::new());
            return Self { result, variables, facts, state, is_withheld: true, is_needed };
        }

        let has_failed =
            ["failed", "unreachable"].iter().any(|key| result::flag(ended.result, key));
        let is_whole = is_needed || has_failed || is_reported(subject);
        let mut result = selected(ended.result, is_whole);
        let mut variables = effects::variables(effects).map(Json::Object);
        let mut facts = effects::facts(effects).map(Json::Object);
        let mut state = effects::state(effects, has_failed);
        if subject.search == Search::Probable {
            suspect_output(task, &result);
            let parts = [Some(&result), variables.as_ref(), facts.as_ref()];
            parts.into_iter().flatten().for_each(|part| secret::suspect_parts("", part));
        }
        scrub_command(&mut result, has_failed);

        let mut is_withheld = !effects::is_json(effects);
        for part in [Some(&mut result), variables.as_mut(), facts.as_mut()].into_iter().flatten() {
            is_withheld |= journal::scrub(part, subject.search);
        }
        for change in &mut state {
            is_withheld |= journal::scrub(change, Search::Certain);
        }
        let (variables, facts) = (variables.and_then(object), facts.and_then(object));
        let result = object(result).unwrap_or_default();
        Self { result, variables, facts, state, is_withheld, is_needed }
    }
}

/// Returns whether reports or `resume` read the result of a task that has succeeded.
fn is_reported(subject: &Subject<'_>) -> bool {
    let module = subject.task.declaration;
    subject.search == Search::Certain
        || module.part != Part::Other
        || module.cluster == ClusterEffect::Cordons
        || module.locking == Locking::Guards
}

/// Returns a result without the arguments of its task, or only its status.
fn selected(result: &TaskResult, is_whole: bool) -> Json {
    let is_stored = |key: &str| {
        STATUS.contains(&key) || is_whole && !["diff", "invocation", INTERRUPTION].contains(&key)
    };
    let entries = result.iter().filter(|(key, _)| is_stored(key));
    Json::Object(entries.map(|(key, value)| (key.clone(), value.clone())).collect())
}

/// Remembers an output that is a secret as a whole, as the name of its variable or its command tells.
fn suspect_output(task: &Task, result: &Json) {
    let output = result.get("stdout").or_else(|| result.get("content")).and_then(Json::as_str);
    let Some(output) = output else { return };
    if task.register.as_deref().is_some_and(secret::sounds_secret) {
        secret::suspect(output);
    }

    let command = result.get(COMMAND).map(Json::to_string).unwrap_or_default();
    if command.contains("upload-certs") || command.contains("certificate-key") {
        let is_key = |word: &&str| word.len() == 64 && word.bytes().all(|b| b.is_ascii_hexdigit());
        output.split_whitespace().filter(is_key).for_each(secret::suspect);
    }
}

/// Removes a command line with a secret. The report of a failure needs the rest of it.
fn scrub_command(result: &mut Json, has_failed: bool) {
    let Json::Object(result) = result else { return };
    // The name of an option and its value are separate words.
    let mut line = match result.get(COMMAND) {
        Some(Json::Array(words)) => {
            words.iter().filter_map(Json::as_str).collect::<Vec<_>>().join(" ").into()
        }
        Some(line) => line.clone(),
        None => return,
    };
    match (journal::scrub(&mut line, Search::Probable), has_failed) {
        (true, true) => result.insert(COMMAND.to_owned(), line),
        (true, false) => result.shift_remove(COMMAND),
        (false, _) => None,
    };
}

fn object(value: Json) -> Option<Map<String, Json>> {
    match value {
        Json::Object(map) => Some(map),
        _ => None,
    }
}
