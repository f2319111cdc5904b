//! Results of templates: their validation and their conversion to text.

use std::cell::RefCell;

use minijinja::value::ValueKind;

use super::context::Context;
use super::{TemplateError, Value, python, size};

/// Completes a result: evaluates its iterators and rejects undefined values and those that are too large.
pub(super) fn finished(value: Value) -> Result<Value, TemplateError> {
    // A copy would no longer show which parts are repeated.
    if size::check(&value)?.is_finished {
        return Ok(value);
    }
    match value.kind() {
        ValueKind::Undefined => Err(TemplateError::undefined("a value is undefined")),
        ValueKind::Invalid => python::valid(value).map_err(|error| python::convert_error(&error)),
        ValueKind::Iterable => finished(Value::from(python::items(&value)?)),
        ValueKind::Seq if value.downcast_object_ref::<Vec<Value>>().is_some() => {
            let items = python::items(&value)?.into_iter().map(finished);
            items.collect::<Result<Vec<_>, _>>().map(Value::from)
        }
        ValueKind::Map
            if value.downcast_object_ref::<indexmap::IndexMap<Value, Value>>().is_some() =>
        {
            let entries = python::entries(&value)?.into_iter();
            let entries = entries.map(|(key, item)| Ok((key, finished(item)?)));
            entries.collect::<Result<Vec<_>, TemplateError>>().map(Value::from_pairs)
        }
        _ => Ok(value),
    }
}

/// Values that a template has printed.
#[derive(Default)]
struct Printed {
    count: usize,
    last: Option<Value>,
}

thread_local! {
    /// Values that the innermost template on this thread has printed.
    static PRINTED: RefCell<Printed> = RefCell::default();
}

/// Renders a template, and also returns the value that it has printed if there is only one.
pub(super) fn only_value<T>(render: impl FnOnce() -> T) -> (T, Option<Value>) {
    let outer = PRINTED.take();
    let rendered = render();
    let printed = PRINTED.replace(outer);
    (rendered, printed.last.filter(|_| printed.count == 1))
}

/// Number of printed bytes that count as one step of a template.
const BYTES_PER_FUEL: u64 = 16;

/// Prints a value like Python.
pub(super) fn format_value(
    out: &mut minijinja::Output,
    state: &mut minijinja::State<'_, '_>,
    value: &Value,
) -> Result<(), minijinja::Error> {
    if value.is_undefined() {
        // An inline `if` without `else` prints nothing. Any other undefined value is an error.
        return minijinja::escape_formatter(out, state, value).map_err(|_| {
            let context = Context::from_state(state);
            let error = context.map(|context| context.undefined());
            error.unwrap_or_else(|| TemplateError::undefined("a value is undefined")).into()
        });
    }
    if value.is_none() {
        return Ok(());
    }
    let value = finished(value.clone())?;
    let text = python::text(&value);
    PRINTED.with_borrow_mut(|printed| {
        printed.count += 1;
        printed.last = Some(value);
    });
    // Text collected by a macro or `set` is not part of a result yet, but also uses memory.
    state.consume_fuel(text.len() as u64 / BYTES_PER_FUEL)?;
    out.write_str(&text).map_err(minijinja::Error::from)
}
