//! Filters for missing values, truth and types.

use crate::template::python::call::{Call, Plugin};
use crate::template::versions::{classes, comparison};
use crate::template::{TemplateError, Value, python};

pub(super) const FILTERS: &[Plugin] = &[
    Plugin::lenient("default", &["value", "default_value", "boolean"], default),
    Plugin::lenient("d", &["value", "default_value", "boolean"], default),
    Plugin::lenient("mandatory", &["a", "msg"], mandatory),
    Plugin::new("bool", &["a"], bool),
    Plugin::lenient("ternary", &["value", "true_val", "false_val", "none_val"], ternary),
    Plugin::lenient("type_debug", &["obj"], type_debug),
    Plugin::new("string", &["value"], string),
];

/// The filter `default(default_value='', boolean=False)`.
fn default(call: &mut Call) -> Result<Value, TemplateError> {
    let value = call.value()?;
    let missing = value.is_undefined();
    if !missing && (value.is_true() || !call.truth("boolean", false)) {
        return Ok(value.clone());
    }
    let default = call.get("default_value").cloned().unwrap_or_else(|| Value::from(""));
    if missing && let Ok(context) = call.context() {
        context.forget_last_undefined();
    }
    Ok(default)
}

/// The filter `mandatory(msg=None)`.
fn mandatory(call: &mut Call) -> Result<Value, TemplateError> {
    let value = call.value()?;
    if !value.is_undefined() {
        return Ok(value.clone());
    }
    if let Some(message) = call.some("msg") {
        return Err(TemplateError::new(python::text(message)));
    }
    let reason = call.undefined().message;
    let name =
        reason.strip_suffix(" is undefined").map_or(String::new(), |name| format!("{name} "));
    Err(TemplateError::new(format!("Mandatory variable {name} not defined.")))
}

/// Converts a value to a boolean like Ansible: `yes`, `on`, `1` and `true` are true in any case.
fn bool(call: &mut Call) -> Result<Value, TemplateError> {
    let value = call.value()?;
    if value.is_none() || value.kind() == minijinja::value::ValueKind::Bool {
        return Ok(value.clone());
    }
    let truth = match value.as_str() {
        Some(text) => matches!(text.to_lowercase().as_str(), "yes" | "on" | "1" | "true"),
        None => *value == Value::from(1),
    };
    Ok(Value::from(truth))
}

/// The filter `ternary(true_val, false_val, none_val=None)`. The results that are not chosen may be undefined.
fn ternary(call: &mut Call) -> Result<Value, TemplateError> {
    let value = call.value()?;
    if value.is_undefined() {
        return Err(call.undefined());
    }
    let name = match call.some("none_val") {
        Some(_) if value.is_none() => "none_val",
        _ if value.is_true() => "true_val",
        _ => "false_val",
    };
    let chosen = call.need(name)?.clone();
    if !chosen.is_undefined()
        && let Ok(context) = call.context()
    {
        call.named()
            .filter(|(_, other)| other.is_undefined())
            .for_each(|_| context.forget_last_undefined());
    }
    Ok(chosen)
}

fn type_debug(call: &mut Call) -> Result<Value, TemplateError> {
    let value = call.value()?;
    let class = value.as_str().zip(call.context().ok()).and_then(|(text, context)| {
        let is_old = context.templar.settings().is_before_2_19();
        if context.templar.settings().compares_versions() {
            comparison::note_difference();
        }
        is_old.then(|| classes::of_string(text, &context))?
    });
    let name = class.unwrap_or_else(|| python::type_name(value));
    if value.is_undefined()
        && let Ok(context) = call.context()
    {
        context.forget_last_undefined();
    }
    Ok(Value::from(name))
}

fn string(call: &mut Call) -> Result<Value, TemplateError> {
    Ok(Value::from(python::text(call.value()?)))
}
