//! Python's view of values: their string representations, types and order.

pub(super) mod access;
pub(super) mod call;
pub(super) mod charset;
pub(super) mod format;
mod format_spec;
pub(super) mod ini;
pub(super) mod json;
pub(super) mod methods;
pub(super) mod mutable;
pub(super) mod percent;

use std::cell::RefCell;
use std::cmp::Ordering;
use std::path::Path;
use std::sync::Arc;

use minijinja::value::{Enumerator, Object, ObjectRepr, Tuple, ValueKind};

use super::{NameList, TemplateError, Value, cancellation, size};
use crate::source::{Node, SourceFile, Span, Yaml, literal};
use kup_host::limits::MAX_VALUES;
pub(super) use kup_host::python_text::{float, quoted};

/// Maximum size of a string or list that a small expression can create.
pub(super) const MAX_LENGTH: usize = 32 << 20;

/// Returns an error if a result of this size would be too large.
pub(super) fn check_length(count: usize, each: usize) -> Result<(), TemplateError> {
    match count.checked_mul(each) {
        Some(length) if length <= MAX_LENGTH => Ok(()),
        _ => Err(TemplateError::new(format!("the result is too large: {count} times {each}"))),
    }
}

/// Returns an error if a list with this number of items would be too large.
pub(super) fn check_items(count: usize) -> Result<(), TemplateError> {
    match count {
        0..=MAX_VALUES => Ok(()),
        _ => Err(TemplateError::new(format!(
            "the result is too large: it exceeds the limit of {MAX_VALUES} items"
        ))),
    }
}

/// Maximum nesting depth of a value. Deeper ones usually contain themselves, such as `vars` in
/// `vars`.
pub(super) const MAX_DEPTH: usize = 200;

/// Returns an error if a value is too large or nested too deeply to be written.
pub(super) fn check_writable(value: &Value) -> Result<(), TemplateError> {
    size::check(value)?;
    check_depth(value, 0)
}

fn check_depth(value: &Value, depth: usize) -> Result<(), TemplateError> {
    if depth > MAX_DEPTH {
        return Err(TemplateError::new("the value is nested too deeply"));
    }
    match value.kind() {
        ValueKind::Map => {
            entries(value)?.iter().try_for_each(|(_, item)| check_depth(item, depth + 1))
        }
        ValueKind::Seq => items(value)?.iter().try_for_each(|item| check_depth(item, depth + 1)),
        _ => Ok(()),
    }
}

/// Replaces `old` in a string at most `limit` times, like Python's `str.replace`.
pub(super) fn replaced(
    text: &str,
    old: &str,
    new: &str,
    limit: Option<usize>,
) -> Result<String, TemplateError> {
    let count = text.matches(old).count().min(limit.unwrap_or(usize::MAX));
    if new.len() > old.len() {
        check_length(count, new.len())?;
    }
    Ok(text.replacen(old, new, count))
}

/// Returns the list or dictionary that a string has as a Python literal or as JSON. ansible-core 2.18 converts
/// each rendered variable of this form, later versions none. Here, it is converted where a string
/// makes no sense.
pub fn collection_in(value: &Value) -> Option<Value> {
    let text = value.as_str()?.trim();
    if !text.starts_with(['[', '{']) {
        return None;
    }
    let span = Span::start(&SourceFile::new(Path::new(""), ""));
    match literal::with_json(text, &span) {
        found @ (Yaml::Seq(_) | Yaml::Map(_)) => {
            Some(super::from_json(&Node::new(found, span).to_json()))
        }
        _ => None,
    }
}

/// Converts a value to a string like Python's `str(value)`.
pub fn text(value: &Value) -> String {
    match value.kind() {
        ValueKind::String => value.as_str().unwrap_or_default().to_owned(),
        _ => repr(value),
    }
}

/// Attribute of an object, such as a time, with the string that `to_json` writes for it.
pub(crate) const AS_JSON: &str = "__json";

/// Formats a value like Python's `repr(value)`.
pub fn repr(value: &Value) -> String {
    let mut out = String::new();
    if readable(size::check(value).map(|_| true)) {
        write_repr(value, &mut out, 0);
    }
    out
}

thread_local! {
    /// First error of a lazy value, such as the variables of a host, that the innermost template on this thread has converted
    /// to a string.
    static UNREADABLE: RefCell<Option<TemplateError>> = const { RefCell::new(None) };
}

/// Runs a template, and fails if it has converted a value to a string that has lost its content to an error.
pub(super) fn with_complete_texts(
    run: impl FnOnce() -> Result<Value, minijinja::Error>,
) -> Result<Value, minijinja::Error> {
    let outer = UNREADABLE.take();
    let result = run();
    UNREADABLE.replace(outer).map_or(result, |error| Err(error.into()))
}

/// Returns the content of a value, or nothing and an error for [`with_complete_texts`].
fn readable<T: Default>(content: Result<T, TemplateError>) -> T {
    content.unwrap_or_else(|error| {
        UNREADABLE.with_borrow_mut(|first| *first = first.take().or(Some(error)));
        T::default()
    })
}

fn write_repr(value: &Value, out: &mut String, depth: usize) {
    // Only objects that contain themselves are nested this deeply.
    if depth > 100 {
        out.push_str("...");
        return;
    }
    let list = |out: &mut String, open: &str, close: &str| {
        out.push_str(open);
        let items = readable(items(value));
        for (index, item) in items.iter().enumerate() {
            if index > 0 {
                out.push_str(", ");
            }
            write_repr(item, out, depth + 1);
        }
        if close == ")" && items.len() == 1 {
            out.push(',');
        }
        out.push_str(close);
    };
    match value.kind() {
        ValueKind::Number if !value.is_integer() => {
            out.push_str(&float(f64::try_from(value.clone()).unwrap_or_default()));
        }
        ValueKind::Seq | ValueKind::Iterable if is_tuple(value) => list(out, "(", ")"),
        ValueKind::Seq | ValueKind::Iterable => list(out, "[", "]"),
        ValueKind::Map => {
            out.push('{');
            for (index, (key, item)) in readable(entries(value)).iter().enumerate() {
                if index > 0 {
                    out.push_str(", ");
                }
                write_repr(key, out, depth + 1);
                out.push_str(": ");
                write_repr(item, out, depth + 1);
            }
            out.push('}');
        }
        ValueKind::String => out.push_str(&quoted(value.as_str().unwrap_or_default())),
        _ => out.push_str(&value.to_string()),
    }
}

/// Returns the name of a value's type in Python.
pub fn type_name(value: &Value) -> &'static str {
    match value.kind() {
        ValueKind::Undefined => "AnsibleUndefined",
        ValueKind::None => "NoneType",
        ValueKind::Bool => "bool",
        ValueKind::Number if value.is_integer() => "int",
        ValueKind::Number => "float",
        ValueKind::String => "str",
        ValueKind::Bytes => "bytes",
        ValueKind::Map => "dict",
        ValueKind::Seq if value.is_tuple() => "tuple",
        // The sum of two lists is a lazy value in minijinja.
        ValueKind::Seq | ValueKind::Iterable => "list",
        _ => "object",
    }
}

/// Returns the description of a value for the message `… has no attribute`.
pub(super) fn description(value: &Value) -> String {
    match value.kind() {
        ValueKind::None => "None".to_owned(),
        _ => format!("{} object", type_name(value)),
    }
}

/// Returns the items of a list, tuple or iterator, the keys of a map, or the characters of a
/// string.
pub(super) fn items(value: &Value) -> Result<Vec<Value>, TemplateError> {
    cancellation::check();
    if value.is_none() {
        return Err(TemplateError::new("'NoneType' object is not iterable"));
    }
    let iterator = value.try_iter().map_err(|_| {
        TemplateError::new(format!("'{}' object is not iterable", type_name(value)))
    })?;
    // A sum of lists knows its length before it takes any memory.
    check_items(iterator.size_hint().0)?;
    let items: Result<Vec<_>, _> = iterator.checked().take(MAX_VALUES + 1).collect();
    let items = items.map_err(|error| convert_error(&error))?;
    check_items(items.len()).map(|()| items)
}

/// Returns the keys and values of a map.
pub(super) fn entries(value: &Value) -> Result<Vec<(Value, Value)>, TemplateError> {
    cancellation::check();
    let pairs = (value.kind() == ValueKind::Map)
        .then(|| value.as_object().and_then(minijinja::value::DynObject::try_iter_pairs))
        .flatten()
        .ok_or_else(|| {
            TemplateError::new(format!("expected a dictionary, got a '{}'", type_name(value)))
        })?;
    pairs
        .map(|(key, item)| match valid(item) {
            Ok(item) => Ok((key, item)),
            Err(error) => Err(convert_error(&error)),
        })
        .collect()
}

/// Returns the value, or the error that a lazy object returned instead of one.
pub(super) fn valid(value: Value) -> Result<Value, minijinja::Error> {
    if value.kind() != ValueKind::Invalid {
        return Ok(value);
    }
    match Value::from(vec![value]).try_iter()?.checked().next() {
        Some(item) => item,
        None => Ok(Value::UNDEFINED),
    }
}

/// Converts an error of minijinja. Returns the original error if it wraps one.
pub(super) fn convert_error(error: &minijinja::Error) -> TemplateError {
    TemplateError::find_in(error).unwrap_or_else(|| TemplateError::new(detail(error)))
}

/// Returns the message of an error without its category.
pub(super) fn detail(error: &minijinja::Error) -> String {
    match error.detail() {
        Some(detail) => detail.to_owned(),
        None => error.kind().to_string(),
    }
}

/// Compares two values for sorting.
pub(super) fn compare(a: &Value, b: &Value) -> Result<Ordering, TemplateError> {
    // NaN has no order. Python does not move it either.
    order(a, b, "<").map(|ordering| ordering.unwrap_or(Ordering::Equal))
}

/// Compares two values for Python's `operator`: numbers with numbers, strings with strings, and
/// lists item by item. Returns `None` if one of them is NaN.
pub(super) fn order(
    a: &Value,
    b: &Value,
    operator: &str,
) -> Result<Option<Ordering>, TemplateError> {
    let number = |value: &Value| matches!(value.kind(), ValueKind::Number | ValueKind::Bool);
    let not_a_number = |value: &Value| f64::try_from(value.clone()).is_ok_and(f64::is_nan);
    if let (Some(a), Some(b)) = (a.as_str(), b.as_str()) {
        return Ok(Some(a.cmp(b)));
    }
    if number(a) && number(b) {
        return Ok((!not_a_number(a) && !not_a_number(b)).then(|| a.cmp(b)));
    }
    if a.kind() == ValueKind::Seq && b.kind() == ValueKind::Seq && a.is_tuple() == b.is_tuple() {
        let (a, b) = (items(a)?, items(b)?);
        for (a, b) in a.iter().zip(&b) {
            if a != b {
                return order(a, b, operator);
            }
        }
        return Ok(Some(a.len().cmp(&b.len())));
    }
    // Times and other objects implement their own order.
    if a.kind() == ValueKind::Plain && b.kind() == ValueKind::Plain {
        return Ok(Some(a.cmp(b)));
    }
    Err(TemplateError::new(format!(
        "'{operator}' not supported between instances of '{}' and '{}'",
        type_name(a),
        type_name(b)
    )))
}

/// Sorts by keys with Python's order. Returns the first error of a comparison.
pub(super) fn sort_by_key<T>(
    entries: &mut [(Value, T)],
    reverse: bool,
) -> Result<(), TemplateError> {
    let mut failure = None;
    entries.sort_by(|(a, _), (b, _)| {
        let ordering = compare(a, b).unwrap_or_else(|error| {
            failure.get_or_insert(error);
            Ordering::Equal
        });
        if reverse { ordering.reverse() } else { ordering }
    });
    failure.map_or(Ok(()), Err)
}

/// Evaluates Python's `item in container`.
pub(super) fn contains(container: &Value, item: &Value) -> Result<bool, TemplateError> {
    Ok(match (container.kind(), container.as_str()) {
        (_, Some(text)) => text.contains(item.as_str().ok_or_else(|| {
            let kind = type_name(item);
            TemplateError::new(format!("'in <string>' requires string as left operand, not {kind}"))
        })?),
        (ValueKind::Map, _) => {
            !container.get_item(item).map_err(|error| convert_error(&error))?.is_undefined()
        }
        _ => position(container, item)?.is_some(),
    })
}

/// Returns the position of the first item of a list that is equal to this one.
pub(super) fn position(list: &Value, item: &Value) -> Result<Option<usize>, TemplateError> {
    Ok(match list.downcast_object_ref::<NameList>() {
        Some(names) => item.as_str().and_then(|name| names.position(name)),
        None => items(list)?.iter().position(|found| found == item),
    })
}

/// Creates a tuple.
pub(super) fn tuple(values: Vec<Value>) -> Value {
    Value::from(Tuple::new(values))
}

/// A result of `groupby`: a tuple whose items are also available as `grouper` and `list`.
#[derive(Debug)]
struct Group(Value, Value);

impl Object for Group {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Seq
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        match (key.as_str(), key.as_i64()) {
            (Some("grouper"), _) | (_, Some(0)) => Some(self.0.clone()),
            (Some("list"), _) | (_, Some(1)) => Some(self.1.clone()),
            _ => None,
        }
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Seq(2)
    }
}

pub(super) fn group(grouper: Value, items: Vec<Value>) -> Value {
    Value::from_object(Group(grouper, Value::from(items)))
}

fn is_tuple(value: &Value) -> bool {
    value.is_tuple() || value.downcast_object_ref::<Group>().is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn floats_are_formatted_like_in_python() {
        let table = [
            (1.0, "1.0"),
            (0.1, "0.1"),
            (1e16, "1e+16"),
            (1.5e-5, "1.5e-05"),
            (123456789012345.0, "123456789012345.0"),
            (0.0001, "0.0001"),
        ];
        for (number, expected) in table {
            assert_eq!(float(number), expected);
        }
    }

    #[test]
    fn containers_are_formatted_like_in_python() {
        let value = Value::from_pairs([(
            "a",
            Value::from(vec![Value::from(true), Value::from(()), Value::from("it's\n")]),
        )]);
        assert_eq!(repr(&value), r#"{'a': [True, None, "it's\n"]}"#);
        assert_eq!(repr(&tuple(vec![Value::from(1)])), "(1,)");
    }
}
