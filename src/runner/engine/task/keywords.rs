//! Values of keywords, which may be templates.

use std::sync::Arc;

use minijinja::value::ValueKind;

use crate::actions::Failure;
use crate::engine::services::Services;
use crate::playbook::{Keywords, Task};
use crate::source::Node;
use crate::template::{Scope, Templar, Value, python_text};
use kup_host::boolean;

/// Renders a keyword. Errors contain its location in the playbook.
pub(in crate::engine) fn render_value(
    templar: &Templar,
    node: &Node,
    scope: &Arc<dyn Scope>,
) -> Result<Value, Failure> {
    templar.render(node, scope).map_err(|error| Failure::new(error.to_string()))
}

/// A boolean keyword of tasks.
#[derive(Clone, Copy)]
pub(in crate::engine) struct BooleanKeyword {
    name: &'static str,
    field: fn(&Keywords) -> Option<&Node>,
}

pub(in crate::engine) const ANY_ERRORS_FATAL: BooleanKeyword = BooleanKeyword {
    name: "any_errors_fatal",
    field: |keywords| keywords.any_errors_fatal.as_ref(),
};
pub(super) const BECOME: BooleanKeyword =
    BooleanKeyword { name: "become", field: |keywords| keywords.become_.as_ref() };
pub(super) const CHECK_MODE: BooleanKeyword =
    BooleanKeyword { name: "check_mode", field: |keywords| keywords.check_mode.as_ref() };
pub(in crate::engine) const DELEGATE_FACTS: BooleanKeyword =
    BooleanKeyword { name: "delegate_facts", field: |keywords| keywords.delegate_facts.as_ref() };
pub(super) const DIFF: BooleanKeyword =
    BooleanKeyword { name: "diff", field: |keywords| keywords.diff.as_ref() };
pub(in crate::engine) const IGNORE_ERRORS: BooleanKeyword =
    BooleanKeyword { name: "ignore_errors", field: |keywords| keywords.ignore_errors.as_ref() };
pub(super) const IGNORE_UNREACHABLE: BooleanKeyword = BooleanKeyword {
    name: "ignore_unreachable",
    field: |keywords| keywords.ignore_unreachable.as_ref(),
};
const NO_LOG: BooleanKeyword =
    BooleanKeyword { name: "no_log", field: |keywords| keywords.no_log.as_ref() };
pub(in crate::engine) const RUN_ONCE: BooleanKeyword =
    BooleanKeyword { name: "run_once", field: |keywords| keywords.run_once.as_ref() };

/// All boolean keywords. A task fails before it runs if one of them cannot be evaluated.
pub(super) const BOOLEAN_KEYWORDS: &[BooleanKeyword] = &[
    ANY_ERRORS_FATAL,
    BECOME,
    CHECK_MODE,
    DELEGATE_FACTS,
    DIFF,
    IGNORE_ERRORS,
    IGNORE_UNREACHABLE,
    NO_LOG,
    RUN_ONCE,
];

impl BooleanKeyword {
    /// Returns the value; None if it is not set, null, or `omit` on every level.
    pub(in crate::engine) fn value(
        self,
        templar: &Templar,
        keywords: &Keywords,
        scope: &Arc<dyn Scope>,
    ) -> Result<Option<bool>, Failure> {
        match render_keyword(templar, keywords, self.field, scope)? {
            Some(value) => to_boolean(self.name, &value),
            None => Ok(None),
        }
    }
}

/// Renders a boolean keyword of a play; None if it is null.
pub(in crate::engine) fn render_boolean(
    templar: &Templar,
    name: &str,
    node: &Node,
    scope: &Arc<dyn Scope>,
) -> Result<Option<bool>, Failure> {
    to_boolean(name, &render_value(templar, node, scope)?)
}

/// Converts a value to a boolean like Ansible; None if it is null.
pub(super) fn to_boolean(name: &str, value: &Value) -> Result<Option<bool>, Failure> {
    if value.is_none() {
        return Ok(None);
    }
    let truth = match value.kind() {
        ValueKind::Bool => Some(value.is_true()),
        ValueKind::String | ValueKind::Number => boolean::parse(&value.to_string()),
        _ => None,
    };
    truth.map(Some).ok_or_else(|| {
        let shown = python_text(value);
        Failure::new(format!(
            "the field '{name}' has an invalid value ({shown}), and could not be converted to bool.. {}",
            boolean::invalid(&shown)
        ))
    })
}

/// Renders a keyword. If it is `omit`, the keyword of the outer level applies.
pub(super) fn render_keyword(
    templar: &Templar,
    keywords: &Keywords,
    field: impl Fn(&Keywords) -> Option<&Node>,
    scope: &Arc<dyn Scope>,
) -> Result<Option<Value>, Failure> {
    let mut level = Some(keywords);
    while let Some(keywords) = level {
        let Some(node) = field(keywords) else { break };
        let value = render_value(templar, node, scope)?;
        if !crate::template::is_omit(&value) {
            return Ok(Some(value));
        }
        level = keywords.outer.as_deref();
    }
    Ok(None)
}

/// Returns true if a task shows diffs.
pub(in crate::engine) fn is_diff_mode(
    services: &Services,
    keywords: &Keywords,
    scope: &Arc<dyn Scope>,
) -> bool {
    let own = DIFF.value(services.templar(), keywords, scope);
    own.ok().flatten().unwrap_or(services.settings.diff)
}

/// Returns true if a play or task runs in check mode. If its keyword cannot be rendered yet, the
/// option of the run applies.
pub(in crate::engine) fn is_check_mode(
    services: &Services,
    keywords: &Keywords,
    scope: &Arc<dyn Scope>,
) -> bool {
    let own = CHECK_MODE.value(services.templar(), keywords, scope);
    own.ok().flatten().unwrap_or(services.settings.check)
}

/// Returns true if the task's results are hidden. They are also hidden if the keyword cannot be
/// rendered.
pub(in crate::engine) fn is_no_log(
    services: &Services,
    task: &Task,
    scope: &Arc<dyn Scope>,
) -> bool {
    let settings = &services.settings;
    let own = NO_LOG.value(services.templar(), &task.keywords, scope);
    own.map_or(true, |own| own.unwrap_or_else(|| settings.no_log && settings.is_users_task(task)))
}

/// Renders a string; None if it is null, omitted or empty.
pub(in crate::engine) fn render_string(
    templar: &Templar,
    node: &Node,
    scope: &Arc<dyn Scope>,
) -> Result<Option<String>, Failure> {
    Ok(non_empty_string(&render_value(templar, node, scope)?))
}

/// Converts a value to a string; None if it is null, omitted or empty.
pub(super) fn non_empty_string(value: &Value) -> Option<String> {
    if value.is_none() || value.is_undefined() || crate::template::is_omit(value) {
        return None;
    }
    Some(value.to_string()).filter(|text| !text.is_empty())
}

/// Renders a string or a list of strings.
pub(in crate::engine) fn render_strings(
    templar: &Templar,
    node: &Node,
    scope: &Arc<dyn Scope>,
) -> Result<Vec<String>, Failure> {
    let value = render_value(templar, node, scope)?;
    let items = match value.kind() {
        ValueKind::Seq => value.try_iter().map(Iterator::collect).unwrap_or_default(),
        _ => vec![value],
    };
    Ok(items.iter().map(python_text).collect())
}

/// Renders a number, which may end with `%`.
pub(in crate::engine) fn render_number(
    templar: &Templar,
    node: &Node,
    scope: &Arc<dyn Scope>,
    keyword: &str,
) -> Result<f64, Failure> {
    let value = render_value(templar, node, scope)?;
    value.to_string().trim().trim_end_matches('%').parse().map_err(|_| {
        let error = node.span.error(format!("'{keyword}' must be a number, not '{value}'"));
        Failure::new(error.to_string())
    })
}
