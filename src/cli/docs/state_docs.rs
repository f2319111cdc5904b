//! Documentation of the variable `kup`, from its schema.

use serde_json::Value as Json;

use super::module_docs;
use crate::upgrade::state::schema;
use crate::vars::STATE;

/// The variable, or one of its values.
pub(crate) struct Part {
    /// Such as `kup.node.name`.
    pub path: String,
    pub kind: String,
    pub description: String,
}

/// Returns the variable and all its values, each before its own.
pub(crate) fn all() -> Vec<Part> {
    let description =
        "The state of a run, which the built-in playbooks, their copies and hooks can read."
            .to_owned();
    let mut parts = vec![Part { path: STATE.to_owned(), kind: "mapping".to_owned(), description }];
    collect(STATE, &schema::SCHEMA, &mut parts);
    parts
}

fn collect(parent: &str, part: &Json, parts: &mut Vec<Part>) {
    for (key, part) in schema::keys(part).into_iter().flatten() {
        let path = format!("{parent}.{key}");
        let (kind, _) = module_docs::kind(part, &schema::SCHEMA["$defs"]);
        parts.push(Part { path: path.clone(), kind, description: module_docs::description(part) });
        collect(&path, part, parts);
    }
}

impl Part {
    /// Returns its key, if it is a value of this mapping.
    pub(crate) fn key_in(&self, parent: &str) -> Option<&str> {
        self.path.rsplit_once('.').filter(|(own, _)| *own == parent).map(|(_, key)| key)
    }
}
