//! Tests for the results of tasks.

use minijinja::value::ValueKind;

use crate::template::python::call::{Call, Plugin};
use crate::template::{TemplateError, Value, python};

pub(super) const TESTS: &[Plugin] = &[
    Plugin::lenient("failed", &["result"], |call| flag(call, "failed", "failed", true)),
    Plugin::lenient("failure", &["result"], |call| flag(call, "failed", "failed", true)),
    Plugin::lenient("succeeded", &["result"], |call| flag(call, "failed", "failed", false)),
    Plugin::lenient("success", &["result"], |call| flag(call, "failed", "failed", false)),
    Plugin::lenient("successful", &["result"], |call| flag(call, "failed", "failed", false)),
    Plugin::lenient("unreachable", &["result"], |call| {
        flag(call, "unreachable", "unreachable", true)
    }),
    Plugin::lenient("reachable", &["result"], |call| {
        flag(call, "unreachable", "unreachable", false)
    }),
    Plugin::lenient("skipped", &["result"], |call| flag(call, "skipped", "skipped", true)),
    Plugin::lenient("skip", &["result"], |call| flag(call, "skipped", "skipped", true)),
    Plugin::lenient("changed", &["result"], changed),
    Plugin::lenient("change", &["result"], changed),
    Plugin::lenient("finished", &["result"], |call| async_state(call, "finished")),
    Plugin::lenient("started", &["result"], |call| async_state(call, "started")),
    Plugin::lenient("timedout", &["result"], timedout),
];

/// Returns the value of a key in a result. Fails if the value is not a result.
fn part(call: &Call, test: &str, key: &str) -> Result<Option<Value>, TemplateError> {
    let result = call.value()?;
    if result.is_undefined() {
        return Err(call.undefined());
    }
    if result.kind() != ValueKind::Map {
        return Err(TemplateError::new(format!("The '{test}' test expects a dictionary")));
    }
    let found = result.get_attr(key).map_err(|error| python::convert_error(&error))?;
    Ok(Some(found).filter(|found| !found.is_undefined()))
}

fn flag(call: &mut Call, test: &str, key: &str, wanted: bool) -> Result<Value, TemplateError> {
    let set = part(call, test, key)?.is_some_and(|found| found.is_true());
    Ok(Value::from(set == wanted))
}

/// Returns whether a task has changed something. A loop without its own status has if one of its
/// items has.
fn changed(call: &mut Call) -> Result<Value, TemplateError> {
    if let Some(changed) = part(call, "changed", "changed")? {
        return Ok(Value::from(changed.is_true()));
    }
    let results = part(call, "changed", "results")?;
    let items = results.filter(|results| results.kind() == ValueKind::Seq);
    let items = items.map_or(Ok(Vec::new()), |items| python::items(&items))?;
    let is_changed = |item: &Value| item.get_attr("changed").is_ok_and(|changed| changed.is_true());
    Ok(Value::from(items.iter().any(is_changed)))
}

/// Returns the status of an asynchronous task. Other tasks count as started and finished.
fn async_state(call: &mut Call, key: &str) -> Result<Value, TemplateError> {
    let found = part(call, key, key)?;
    Ok(Value::from(found.is_none_or(|found| found == Value::from(1))))
}

fn timedout(call: &mut Call) -> Result<Value, TemplateError> {
    let found = part(call, "timedout", "timedout")?;
    let period = found.and_then(|found| found.get_attr("period").ok());
    Ok(Value::from(period.is_some_and(|period| period.is_true())))
}
