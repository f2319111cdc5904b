//! The options in the configuration of an inventory plugin.

use crate::source::{Error, Node, Yaml, suggest};
use kup_host::boolean;

use super::data::text_of;

/// The entries of a mapping with a fixed set of names.
pub(super) struct Options<'a>(&'a Node);

impl<'a> Options<'a> {
    /// Wraps a mapping and warns of unknown names, which Ansible ignores silently.
    pub(super) fn new(node: &'a Node, known: &[&str], warnings: &mut Vec<String>) -> Self {
        for (key, _) in node.as_map().unwrap_or_default() {
            let name = text_of(&key.value).unwrap_or_default();
            if known.contains(&name.as_str()) {
                continue;
            }
            let help = match suggest(&name, known.iter().copied()) {
                Some(nearest) => format!("did you mean '{nearest}'?"),
                None => format!("use one of {}", known.join(", ")),
            };
            warnings.push(format!("{}: unknown option '{name}', {help}", key.span));
        }
        Self(node)
    }

    /// Returns the value of an option unless it is null.
    pub(super) fn get(&self, name: &str) -> Option<&'a Node> {
        self.0.get(name).filter(|node| node.value != Yaml::Null)
    }

    pub(super) fn text(&self, name: &str) -> Option<String> {
        text_of(&self.get(name)?.value)
    }

    pub(super) fn flag(&self, name: &str, default: bool) -> Result<bool, Error> {
        let Some(node) = self.get(name) else {
            return Ok(default);
        };
        let value = match &node.value {
            Yaml::Bool(value) => Some(*value),
            other => text_of(other).and_then(|text| boolean::parse(&text)),
        };
        value.ok_or_else(|| wrong(node, name, "a boolean"))
    }

    pub(super) fn map(&self, name: &str) -> Result<&'a [(Node, Node)], Error> {
        match self.get(name) {
            None => Ok(&[]),
            Some(node) => node.as_map().ok_or_else(|| wrong(node, name, "a mapping")),
        }
    }

    pub(super) fn list(&self, name: &str) -> Result<&'a [Node], Error> {
        match self.get(name) {
            None => Ok(&[]),
            Some(node) => node.as_seq().ok_or_else(|| wrong(node, name, "a list")),
        }
    }
}

fn wrong(node: &Node, name: &str, wanted: &str) -> Error {
    node.span.error(format!("'{name}' must be {wanted}, not {}", node.kind()))
}
