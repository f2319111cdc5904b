//! The file that a module creates or removes.

use std::fs;
use std::path::Path;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use super::program;
use crate::module_utils::args::Flag;
use crate::module_utils::files::{self, Attributes};
use crate::module_utils::{Context, Diff, Failure, Outcome};

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(super) enum State {
    #[default]
    Present,
    Absent,
}

/// The change of the file's text.
pub(super) enum Change {
    None,
    /// It would get a new text, which check mode does not create.
    Planned,
    Text(String),
}

pub(super) struct Target<'a> {
    pub(super) path: &'a Path,
    pub(super) backup: Flag,
    pub(super) attributes: Attributes,
}

impl Change {
    /// Creates a new text if one is needed.
    pub(super) fn new(
        is_needed: bool,
        context: &Context,
        create: impl FnOnce() -> Result<String, Failure>,
    ) -> Result<Self, Failure> {
        Ok(match (is_needed, context.check) {
            (false, _) => Self::None,
            (true, true) => Self::Planned,
            (true, false) => Self::Text(create()?),
        })
    }

    /// Returns the text of the file afterwards.
    pub(super) fn text<'a>(&'a self, old: Option<&'a str>) -> Option<&'a str> {
        match self {
            Self::Text(text) => Some(text),
            Self::None | Self::Planned => old,
        }
    }
}

impl Target<'_> {
    /// Returns the text of the file. Fails if its directory is missing.
    pub(super) fn read(&self) -> Result<Option<String>, Failure> {
        let directory = self.path.parent().filter(|parent| !parent.as_os_str().is_empty());
        if let Some(directory) = directory.filter(|directory| !directory.is_dir()) {
            let name = directory.display().to_string();
            let msg = format!("The directory {name} does not exist or the file is not a directory");
            return Err(Failure::new(msg).with("name", name));
        }
        program::read(self.path)
    }

    /// Writes the text if there is a new one, and sets the attributes of the file.
    pub(super) fn write(&self, change: &Change, context: &Context) -> Result<Outcome, Failure> {
        let mut outcome = self.outcome(!matches!(change, Change::None));
        if let Change::Text(text) = change {
            outcome = self.with_backup(outcome)?;
            // A new key must not have the mode of the old file, not even for a moment.
            let (mode, in_place) = (self.attributes.mode.as_ref(), context.unsafe_writes);
            let writing = files::Writing { in_place, mode, ..files::Writing::default() };
            files::write_with(self.path, &mut text.as_bytes(), &writing)?;
        }
        outcome.changed |= self.attributes.apply(self.path, true, context.check)?;
        Ok(outcome)
    }

    pub(super) fn remove(&self, context: &Context) -> Result<Outcome, Failure> {
        let mut outcome = self.outcome(self.path.exists());
        if outcome.changed && !context.check {
            outcome = self.with_backup(outcome)?;
            fs::remove_file(self.path)
                .map_err(|error| files::cannot("remove", self.path, &error))?;
        }
        Ok(outcome)
    }

    fn outcome(&self, changed: bool) -> Outcome {
        Outcome::changed(changed).with("filename", self.path.display().to_string())
    }

    fn with_backup(&self, outcome: Outcome) -> Result<Outcome, Failure> {
        Ok(match self.backup.0 && self.path.exists() {
            true => outcome.with("backup_file", files::back_up(self.path)?.display().to_string()),
            false => outcome,
        })
    }
}

/// Properties of a file for a diff; None if it cannot be parsed.
pub(super) type Properties = Option<Map<String, Json>>;

/// Returns the difference between two files, each of which can be missing. `flag` is the name of the property that
/// tells whether one can be parsed.
pub(super) fn diff(flag: &str, before: Option<Properties>, after: Option<Properties>) -> Diff {
    let [before, after] = [before, after].map(|file| {
        let Some(properties) = file else { return json!({}) };
        let can_parse = properties.is_some();
        let mut properties = properties.unwrap_or_default();
        for name in ["fingerprints", "public_key_fingerprints"] {
            if let Some(Json::Object(all)) = properties.get_mut(name) {
                all.retain(|digest, _| digest == "sha256");
            }
        }
        properties.insert(flag.to_owned(), json!(can_parse));
        properties.into()
    });
    Diff { before, after, ..Diff::default() }
}
