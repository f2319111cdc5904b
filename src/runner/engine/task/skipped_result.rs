//! Hints for arguments that need the result of a skipped task.

use std::sync::Arc;

use crate::template::{Scope, TemplateError, Value, Variable};

/// Adds a hint if the line of the error uses a registered result whose task was skipped.
pub(super) fn explain(error: TemplateError, scope: &Arc<dyn Scope>) -> TemplateError {
    let line = error.span.as_ref().and_then(|span| span.file.line(span.line));
    let is_part = |c: char| c.is_alphanumeric() || c == '_';
    let mut words = line.unwrap_or_default().split(|c| !is_part(c)).filter(|word| !word.is_empty());
    let hint = words.find_map(|name| match scope.lookup(name)? {
        Variable::Data(result) => hint(name, &result),
        Variable::Source(_) => None,
    });
    match hint {
        Some(hint) => TemplateError { help: Some(hint), ..error },
        None => error,
    }
}

fn hint(name: &str, result: &Value) -> Option<String> {
    let get = |key: &str| result.get_attr(key).ok().filter(|value| !value.is_undefined());
    if !get("skipped")?.is_true() || get("changed").is_none() {
        return None;
    }
    let in_check_mode = get("msg").is_some_and(|msg| msg.to_string().contains("check mode"));
    Some(match get("false_condition") {
        Some(condition) => format!(
            "the task that registers '{name}' was skipped ({condition} is false); with run_once, \
             only the first host's condition counts"
        ),
        None if in_check_mode => format!(
            "the task that registers '{name}' was skipped because of --check; if it changes \
             nothing, give it 'check_mode: false'"
        ),
        None => format!("the task that registers '{name}' was skipped"),
    })
}
