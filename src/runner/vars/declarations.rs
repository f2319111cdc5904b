//! Settings of the built-in playbooks: variables with a type, a default and a description.

use std::sync::Arc;

use indexmap::IndexMap;
use serde::Deserialize;
use serde_json::Value as Json;

use crate::source::{Error, Node};
use crate::template::{Layer, Variable};

/// A setting, or a key within one. The fields are those of Ansible's argument specifications.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Argument {
    #[serde(rename = "type")]
    pub kind: Kind,
    /// Type of the items in a list, or of the values in a mapping.
    pub elements: Option<Kind>,
    /// Allowed values, of the argument itself or of the items in a list.
    #[serde(default)]
    pub choices: Vec<String>,
    /// Placeholders of a string, such as `{version}`, and whether it must have them.
    #[serde(default)]
    pub placeholders: IndexMap<String, bool>,
    /// Keys of a mapping, or of each mapping in a list or mapping.
    #[serde(default)]
    pub options: IndexMap<String, Argument>,
    #[serde(default)]
    pub required: bool,
    /// The value must not be shown.
    #[serde(default, rename = "no_log")]
    pub is_secret: bool,
    pub description: String,
    #[serde(default)]
    pub default: Json,
    /// Arguments that get the value of a setting, each as `MODULE.ARGUMENT`.
    #[serde(default)]
    pub feeds: Vec<String>,
    /// Arguments that get it only if the user has set it.
    #[serde(default)]
    pub feeds_when_set: Vec<String>,
    /// Boolean arguments that are true unless the user has set it.
    #[serde(default)]
    pub enables_when_unset: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    Str,
    Path,
    Int,
    /// A whole number of seconds, which can also be written as `10m` or `1h30m`.
    Seconds,
    Bool,
    List,
    Dict,
    /// Any type.
    Raw,
}

/// Settings that belong together.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Section {
    #[serde(rename = "short_description")]
    pub title: String,
    pub options: IndexMap<String, Argument>,
}

/// All settings, and their defaults.
#[derive(Debug, Default)]
pub struct Declarations {
    pub sections: Vec<Section>,
    /// Defaults of the settings.
    pub defaults: Arc<Layer>,
}

impl Declarations {
    /// Reads files with `argument_specs`.
    pub fn new(documents: &[Node]) -> Result<Self, Error> {
        let sections =
            documents.iter().filter_map(|it| it.get("argument_specs")?.as_map()).flatten();
        let mut defaults = Layer::new();
        let mut parsed = Vec::new();
        for (_, section) in sections {
            let read: Section = serde_json::from_value(section.to_json())
                .map_err(|error| section.span.error(error.to_string()))?;
            for name in read.options.keys() {
                let option = section.get("options").and_then(|options| options.get(name));
                if let Some(default) = option.and_then(|option| option.get("default")) {
                    defaults.insert(name.clone(), Variable::Source(Arc::new(default.clone())));
                }
            }
            parsed.push(read);
        }
        Ok(Self { sections: parsed, defaults: Arc::new(defaults) })
    }

    /// Returns all settings in the order of their declaration.
    pub fn settings(&self) -> impl Iterator<Item = (&str, &Argument)> {
        let sections = self.sections.iter();
        sections.flat_map(|section| section.options.iter().map(|(name, it)| (name.as_str(), it)))
    }

    pub fn setting(&self, name: &str) -> Option<&Argument> {
        self.sections.iter().find_map(|section| section.options.get(name))
    }

    /// Returns the setting that somebody may have meant with the name of another variable.
    pub fn similar(&self, name: &str) -> Option<&str> {
        if self.defaults.contains_key(name) || name.starts_with("ansible_") {
            return None;
        }
        // Other variables may have similar names on purpose, so this is stricter than a suggestion
        // for an error.
        let slips = if name.len() < 14 { 1 } else { 2 };
        let is_similar = |known: &str| {
            plain(known) == plain(name)
                || known.len().abs_diff(name.len()) <= slips
                    && strsim::osa_distance(known, name) <= slips
        };
        self.settings().map(|(known, _)| known).find(|known| is_similar(known))
    }
}

/// Returns a name in lowercase without separators, as `drainTimeout` and `drain-timeout` mean the same.
pub(super) fn plain(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).map(|c| c.to_ascii_lowercase()).collect()
}
