//! Settings of the built-in playbooks: variables with a type, a default and a description.

use std::sync::{Arc, LazyLock};

use indexmap::IndexMap;
use serde::Deserialize;
use serde_json::Value as Json;

use crate::source::{self, Error};
use crate::template::{Layer, Variable, layer_of};

/// Paths and contents of the files that declare settings, which `build.rs` lists.
const SPECIFICATIONS: &[(&str, &str)] = &include!(concat!(env!("OUT_DIR"), "/settings.rs"));
const RELEASED: &str = include_str!("../../playbooks/meta/released.yml");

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

/// All settings, and the defaults of the variables that the playbooks use.
#[derive(Debug, Default)]
pub struct Declarations {
    pub sections: Vec<Section>,
    /// Defaults of the settings, and variables that released copies of the playbooks need.
    pub defaults: Arc<Layer>,
}

static DECLARATIONS: LazyLock<Declarations> =
    // A test proves that the files are valid.
    LazyLock::new(|| Declarations::parse().unwrap_or_default());

impl Declarations {
    pub fn get() -> &'static Self {
        &DECLARATIONS
    }

    fn parse() -> Result<Self, Error> {
        let file = |name: &str| std::path::PathBuf::from(format!("built-in playbooks/{name}"));
        let documents =
            SPECIFICATIONS.iter().map(|(path, text)| source::load_str(text, &file(path)));
        let documents = documents.collect::<Result<Vec<_>, _>>()?;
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
        defaults.extend(layer_of(&source::load_str(RELEASED, &file("meta/released.yml"))?));
        Ok(Self { sections: parsed, defaults: Arc::new(defaults) })
    }

    /// Returns the names of all settings. They are found without parsing the declarations, because every
    /// playbook is searched for them.
    pub fn names() -> impl Iterator<Item = &'static str> {
        let lines = SPECIFICATIONS.iter().flat_map(|(_, text)| text.lines());
        let lines = lines.filter_map(|line| line.strip_prefix("      "));
        lines.filter(|line| !line.starts_with(' ')).filter_map(|line| line.strip_suffix(':'))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn declarations_are_valid_and_have_defaults_of_their_type() {
        let declarations = Declarations::parse().expect("valid declarations");
        let names: Vec<_> = declarations.settings().map(|(name, _)| name).collect();
        assert!(names.len() > 70);
        assert_eq!(names, Declarations::names().collect::<Vec<_>>());
        for (name, setting) in declarations.settings() {
            let default = declarations.defaults.get(name);
            let Some(Variable::Source(default)) = default else { panic!("{name} has no default") };
            let converted = setting.convert(name, default).expect("a default of the right type");
            assert_eq!(converted, None, "the default of {name} needs a conversion");
        }
    }

    #[test]
    fn similar_name_is_found_only_for_a_slip() {
        let declarations = Declarations::get();
        for (typed, meant) in [
            ("drain_timout", Some("drain_timeout")),
            ("maintainance_window", Some("maintenance_window")),
            ("appChecks", Some("app_checks")),
            ("worker-serial", Some("worker_serial")),
            ("backup_host", None),
            ("drain_timeout", None),
            ("rollback_why", None),
            ("ntp_servers", None),
        ] {
            assert_eq!(declarations.similar(typed), meant, "{typed}");
        }
    }
}
