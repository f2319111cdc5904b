//! The places in which the user has set the settings.

use indexmap::IndexSet;
use serde_json::{Value as Json, json};

use super::{RUN, Settings, UserSetting};
use crate::inventory::Level;
use crate::source::{Error, Node};
use crate::upgrade::declarations;
use crate::upgrade::options::quoted;
use crate::upgrade::procedures::Procedure;
use crate::vars::node_of;

/// Number of characters of the longest value that is shown.
const SHOWN: usize = 40;

impl Settings<'_> {
    /// Returns warnings about variables in the working directory to which the inventory gives another value.
    pub(super) fn conflicts(&self) -> IndexSet<String> {
        let mut warnings = IndexSet::new();
        for host in std::iter::once(RUN).chain(self.hosts.iter().map(String::as_str)) {
            let layers = self.layers(host).into_iter().filter(|(level, _)| level.is_some());
            let (working, inventory): (Vec<_>, Vec<_>) =
                layers.partition(|(level, _)| *level == Some(Level::Working));

            for (name, value) in working.iter().flat_map(|(_, layer)| layer.iter()) {
                let other = inventory.iter().find_map(|(_, layer)| layer.get(name));
                // This machine has a connection of its own.
                let other = other.filter(|_| host != RUN || !name.starts_with("ansible_"));
                let Some((own, other)) = node_of(value).zip(other.and_then(node_of)) else {
                    continue;
                };
                if own.to_json() != other.to_json() {
                    let (own, other) = (&own.span, &other.span);
                    warnings.insert(format!(
                        "'{name}' differs in {own} and {other}: the latter applies"
                    ));
                }
            }
        }
        warnings
    }
}

/// Describes a setting with its source, unless it has its default or only says what the command says.
pub(super) fn line(UserSetting { name, value, .. }: &UserSetting) -> Option<String> {
    let setting = declarations::get().setting(name)?;
    let converted = setting.convert(name, value).ok().flatten();
    let json = converted.as_ref().unwrap_or(value).to_json();
    let is_target = *name == "kube_version" && !is_from_file(value);
    if json == setting.default || Procedure::is_confirmation(name) || is_target {
        return None;
    }

    // Commands, addresses and mappings can contain credentials.
    let text = json.as_str().map_or_else(|| json.to_string(), str::to_owned);
    let is_plain = !setting.is_secret
        && !super::is_template(value)
        && text.len() <= SHOWN
        && !text.contains([':', ' ', '@']);
    let text = if is_plain { format!(": {text}") } else { String::new() };
    Some(format!("  {name}{text} ({})\n", place(value)))
}

/// Returns the file and line of a value, or `command line`.
pub(super) fn place(value: &Node) -> String {
    if is_from_file(value) { value.span.to_string() } else { "command line".to_owned() }
}

fn is_from_file(value: &Node) -> bool {
    value.span.path().exists()
}

/// Adds the option that restores the default to the error about a value in a file, which other playbooks may need.
pub(super) fn with_override(error: Error, UserSetting { name, value, .. }: &UserSetting) -> Error {
    let help = error.help.as_deref().unwrap_or_default();
    let setting =
        declarations::get().setting(name).filter(|_| is_from_file(value) && !help.contains("-e "));
    let Some(setting) = setting else { return error };

    let option = match &setting.default {
        Json::String(text) if !text.contains([' ', '{']) => format!("{name}={text}"),
        default => quoted(&json!({ *name: default }).to_string()),
    };
    let gap = if help.is_empty() { "" } else { "\n" };
    let help =
        format!("{help}{gap}if the variable belongs to other playbooks, override it: -e {option}");
    error.with_help(help)
}
