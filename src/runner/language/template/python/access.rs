//! Attributes, items, slices and method calls, with the behavior of Jinja2 and Ansible's undefined
//! values.

use minijinja::State;
use minijinja::value::{Rest, ValueKind, ValueOrKwargs};

use super::call::{Call, Plugin, add_filters};
use crate::template::context::{Context, LazyMap};
use crate::template::python;
use crate::template::syntax::rewrite;
use crate::template::{NameList, TemplateError, Value};

const ACCESS: &[Plugin] = &[
    Plugin::lenient(rewrite::ATTRIBUTE, &["value", "name"], attribute),
    Plugin::lenient(rewrite::ITEM, &["value", "key"], item),
    Plugin::lenient(rewrite::SLICE, &["value", "start", "stop", "step"], slice),
    Plugin::new(rewrite::PERCENT, &["value", "arguments"], percent),
    Plugin::new(rewrite::ORDERED, &["a", "operator", "b"], ordered),
    Plugin::lenient(rewrite::ITERATED, &["value"], iterated),
];

pub(crate) fn register(environment: &mut minijinja::Environment<'static>) {
    add_filters(environment, ACCESS);
    environment.add_filter(rewrite::METHOD, method);
    environment.add_filter(rewrite::CHANGE, method);
    environment.add_filter(rewrite::INVOKE, invoke);
    environment.add_test(rewrite::MEMBER, is_member);
}

/// The expression `value.name`.
fn attribute(call: &mut Call) -> Result<Value, TemplateError> {
    let value = call.value()?.clone();
    let name = call.text("name")?;
    get(call.state, &value, &Value::from(name.as_str()))
}

/// The expression `value[key]`.
fn item(call: &mut Call) -> Result<Value, TemplateError> {
    let value = call.value()?.clone();
    let key = call.need("key")?.clone();
    if key.is_undefined() {
        return Err(call.undefined());
    }
    get(call.state, &value, &key)
}

/// Returns an item. If it is missing or the value is undefined, returns an undefined value and
/// records the name.
pub(crate) fn get(
    state: &State<'_, '_>,
    value: &Value,
    key: &Value,
) -> Result<Value, TemplateError> {
    if value.is_undefined() {
        return Ok(Value::UNDEFINED);
    }
    if let Some(variables) = value.downcast_object_ref::<LazyMap>()
        && let Some(context) = Context::from_state(state)
        && let Some(found) = variables.item(key, &context)
    {
        return Ok(found);
    }
    let found = match value.kind() {
        // In Python, numbers have no items and strings only have characters.
        ValueKind::String if key.as_str().is_some() => Value::UNDEFINED,
        _ => value.get_item(key).map_err(|error| python::convert_error(&error))?,
    };
    let found = python::valid(found).map_err(|error| python::convert_error(&error))?;
    if found.is_undefined()
        && let Some(context) = Context::from_state(state)
    {
        let what = python::description(value);
        let message = match key.as_str() {
            Some(name) => format!("'{what}' has no attribute '{name}'"),
            None => format!("{what} has no element {}", python::repr(key)),
        };
        context.record_missing_attribute(value, &python::text(key), message);
    }
    Ok(found)
}

/// Returns the value at a dotted path, as in `map(attribute='a.b')`.
pub(crate) fn path(
    state: &State<'_, '_>,
    value: &Value,
    path: &Value,
) -> Result<Value, TemplateError> {
    let Some(text) = path.as_str() else { return get(state, value, path) };
    let mut found = value.clone();
    for part in text.split('.') {
        let key = part.parse::<i64>().map_or_else(|_| Value::from(part), Value::from);
        found = get(state, &found, &key)?;
    }
    Ok(found)
}

/// The expression `value[start:stop:step]`.
fn slice(call: &mut Call) -> Result<Value, TemplateError> {
    let value = call.value()?.clone();
    if value.is_undefined() {
        return Ok(value);
    }
    let step = call.integer("step", 1)?;
    if step == 0 {
        return Err(TemplateError::new("slice step cannot be zero"));
    }
    let items = match value.kind() {
        ValueKind::String | ValueKind::Seq | ValueKind::Iterable => python::items(&value)?,
        _ => {
            return Err(TemplateError::new(format!(
                "'{}' object is not subscriptable",
                python::type_name(&value)
            )));
        }
    };
    let length = items.len() as i64;
    let bound = |given: i64| if given < 0 { given + length } else { given };
    let (start, stop) = if step > 0 {
        (
            bound(call.integer("start", 0)?).clamp(0, length),
            bound(call.integer("stop", length)?).clamp(0, length),
        )
    } else {
        let stop = match call.some("stop") {
            Some(_) => bound(call.integer("stop", 0)?).clamp(-1, length - 1),
            None => -1,
        };
        (bound(call.integer("start", length - 1)?).clamp(-1, length - 1), stop)
    };
    let mut chosen = Vec::new();
    let mut index = start;
    while if step > 0 { index < stop } else { index > stop } {
        if let Some(item) = usize::try_from(index).ok().and_then(|index| items.get(index)) {
            chosen.push(item.clone());
        }
        index = index.saturating_add(step);
    }
    Ok(match value.kind() {
        ValueKind::String => {
            Value::from(chosen.iter().filter_map(Value::as_str).collect::<String>())
        }
        _ if value.is_tuple() => python::tuple(chosen),
        _ => Value::from(chosen),
    })
}

/// The value of `{% for … in value %}`.
fn iterated(call: &mut Call) -> Result<Value, TemplateError> {
    let value = call.value()?;
    super::mutable::for_loop(call, python::collection_in(value).unwrap_or_else(|| value.clone()))
}

/// The operators `<`, `<=`, `>` and `>=`.
fn ordered(call: &mut Call) -> Result<Value, TemplateError> {
    let operator = call.text("operator")?;
    let ordering = python::order(call.need("a")?, call.need("b")?, &operator)?;
    Ok(Value::from(ordering.is_some_and(|ordering| match operator.as_str() {
        "<" => ordering.is_lt(),
        "<=" => ordering.is_le(),
        ">" => ordering.is_gt(),
        _ => ordering.is_ge(),
    })))
}

/// The expression `item in container`.
fn is_member(
    state: &mut State<'_, '_>,
    item: &Value,
    container: &Value,
) -> Result<bool, minijinja::Error> {
    if item.is_undefined() {
        // Fails unless it is the result of an inline `if` without `else`.
        minijinja::tests::is_in(state, item, item)?;
    }
    if container.as_str().is_some() && !item.is_undefined() {
        return Ok(python::contains(container, item)?);
    }
    if container.downcast_object_ref::<NameList>().is_some() {
        return Ok(python::position(container, item)?.is_some());
    }
    if container.as_str().is_none() && container.as_object().is_none() && !container.is_undefined()
    {
        return Err(TemplateError::new("cannot perform a containment check on this value").into());
    }
    minijinja::tests::is_in(state, item, container)
}

/// The expression `'%s' % arguments`.
fn percent(call: &mut Call) -> Result<Value, TemplateError> {
    let format = call.text("value")?;
    let arguments = call.need("arguments")?.clone();
    super::percent::percent(&format, &arguments).map(Value::from)
}

/// The expression `value.name(arguments)`.
fn method(
    state: &mut State<'_, '_>,
    arguments: Rest<ValueOrKwargs>,
) -> Result<Value, minijinja::Error> {
    let arguments = arguments.into_values();
    let [value, name, arguments @ ..] = arguments.as_slice() else {
        return Err(
            TemplateError::new("cannot call the method: the value or the name is missing").into()
        );
    };
    let name = name.as_str().unwrap_or_default();
    if value.is_undefined() {
        return Err(undefined(state));
    }
    value.call_method(state, name, arguments).map_err(|error| {
        if error.kind() == minijinja::ErrorKind::UnknownMethod {
            let message = format!("'{}' has no attribute '{name}'", python::description(value));
            return TemplateError::undefined(message).into();
        }
        error
    })
}

/// A call of an expression's result, such as `a['b'](arguments)`.
fn invoke(
    state: &mut State<'_, '_>,
    arguments: Rest<ValueOrKwargs>,
) -> Result<Value, minijinja::Error> {
    let arguments = arguments.into_values();
    let [function, arguments @ ..] = arguments.as_slice() else {
        return Err(TemplateError::new("cannot call the function: it is missing").into());
    };
    if function.is_undefined() {
        return Err(undefined(state));
    }
    function.call(state, arguments)
}

fn undefined(state: &State<'_, '_>) -> minijinja::Error {
    Context::from_state(state)
        .map_or_else(
            || TemplateError::undefined("a value is undefined"),
            |context| context.undefined(),
        )
        .into()
}
