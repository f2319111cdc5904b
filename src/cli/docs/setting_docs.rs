//! Documentation of the playbooks' settings, from their declarations.

use serde_json::Value as Json;

use crate::vars::{Argument, Kind};

/// Returns the type of a setting in words, or its choices.
pub(crate) fn kind(setting: &Argument) -> String {
    match (setting.kind, setting.elements) {
        _ if setting.required => format!("{}, required", kind_name(setting.kind)),
        (Kind::Str, _) if !setting.choices.is_empty() => {
            let choices = setting.choices.iter().map(|choice| format!("`{choice}`"));
            choices.collect::<Vec<_>>().join(", ")
        }
        (Kind::List, Some(Kind::Dict)) => "list of mappings".to_owned(),
        (Kind::List, None) => "list of strings or mappings".to_owned(),
        (Kind::List, _) => "list of strings".to_owned(),
        (kind, _) => kind_name(kind).to_owned(),
    }
}

/// Returns the default of a setting as Markdown.
pub(crate) fn default(setting: &Argument) -> String {
    match &setting.default {
        Json::String(text) if text.is_empty() => "empty".to_owned(),
        Json::String(text) => format!("`{text}`"),
        value => format!("`{value}`"),
    }
}

/// Returns the subject of a sentence about the keys of a setting, which its name completes.
pub(crate) fn owner_of_keys(setting: &Argument) -> &'static str {
    match (setting.kind, setting.is_dict_of_dicts()) {
        (Kind::List, _) => "Each entry of",
        (_, true) => "Each value in",
        _ => "The mapping",
    }
}

fn kind_name(kind: Kind) -> &'static str {
    match kind {
        Kind::Str => "string",
        Kind::Path => "path",
        Kind::Int => "integer",
        Kind::Seconds => "seconds",
        Kind::Bool => "boolean",
        Kind::List => "list",
        Kind::Dict => "mapping",
        Kind::Raw => "any",
    }
}
