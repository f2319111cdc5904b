//! Results of templates as ansible-core 2.18 has them, for playbooks that ask for that version.
//!
//! There, a template is always printed. The text becomes a list, a dictionary or a boolean again if it looks like one,
//! unless it comes straight from a filter such as `to_json`. Such a text has minijinja's mark of safe strings here.

use minijinja::value::ValueKind;

use super::context::Context;
use super::{Value, Variable, python};
use crate::source::Yaml;

/// Filters whose results stay strings.
pub(super) const STRING_FILTERS: [&str; 5] =
    ["string", "to_json", "to_nice_json", "to_yaml", "to_nice_yaml"];

/// Converts the result of a template.
pub(super) fn converted(value: Value) -> Value {
    match (value.kind(), value.as_str()) {
        (ValueKind::None, _) => Value::from(""),
        (ValueKind::Number, _) => Value::from(python::text(&value)),
        (_, Some(text)) if value.is_safe() || !looks_like_data(text) => value,
        (_, Some(word @ ("True" | "False"))) => Value::from(word == "True"),
        _ => python::collection_in(&value).unwrap_or(value),
    }
}

/// Returns whether [`converted`] may return another value.
pub(super) fn may_convert(value: &Value) -> bool {
    matches!(value.kind(), ValueKind::None | ValueKind::Number)
        || value.as_str().is_some_and(looks_like_data)
}

/// Returns whether an expression is the name of a number or of null, which is taken without being printed.
pub(super) fn is_plain_variable(expression: &str, context: &Context) -> bool {
    let name = expression.trim();
    let is_name = name.chars().all(|c| c.is_alphanumeric() || c == '_');
    match is_name.then(|| context.scope.lookup(name)).flatten() {
        Some(Variable::Data(value)) => context.data(name, value).as_str().is_none(),
        Some(Variable::Source(node)) => {
            matches!(node.value, Yaml::Null | Yaml::Int(_) | Yaml::Float(_))
        }
        None => false,
    }
}

/// Marks the strings in a value, so that they stay strings.
pub fn keep_strings(value: Value) -> Value {
    match (value.kind(), value.as_str()) {
        (_, Some(text)) if looks_like_data(text) => Value::from_safe_string(text.to_owned()),
        (ValueKind::Seq, _) => python::items(&value)
            .map_or(value, |items| items.into_iter().map(keep_strings).collect()),
        (ValueKind::Map, _) => python::entries(&value).map_or(value, |entries| {
            Value::from_pairs(entries.into_iter().map(|(key, item)| (key, keep_strings(item))))
        }),
        _ => value,
    }
}

/// Changes the text of a string, which loses its mark if it is another one then. Returns other values unchanged.
pub(super) fn map_text(value: Value, change: impl FnOnce(String) -> String) -> Value {
    match value.as_str().map(|text| change(text.to_owned())) {
        Some(new) if !(looks_like_data(&new) && value.as_str() == Some(&new)) => Value::from(new),
        _ => value,
    }
}

pub(super) fn is_active(state: &minijinja::State<'_, '_>) -> bool {
    Context::from_state(state).is_some_and(|context| context.templar.settings().is_before_2_19())
}

fn looks_like_data(text: &str) -> bool {
    text.starts_with(['[', '{']) || matches!(text, "True" | "False")
}
