//! Conversion between template values and JSON.

use minijinja::value::ValueKind;
use serde_json::{Map, Value as Json};

use crate::source::float_to_json;
use crate::template::cancellation::Rendering;
use crate::template::python;
use crate::template::{TemplateError, Value, is_omit, size};

/// Converts a value to JSON. Keys become strings as in Python's json module, omitted entries are
/// removed, and undefined values are an error.
pub fn to_json(value: &Value) -> Result<Json, TemplateError> {
    // It renders the variables in `hostvars`.
    let _rendering = Rendering::begin();
    size::check(value)?;
    nested_json(value, 0)
}

/// Copies a value as plain data. Like [`to_json`], but mappings keep keys that are not strings.
pub fn to_data(value: &Value) -> Result<Value, TemplateError> {
    size::check(value)?;
    nested_data(value)
}

fn nested_data(value: &Value) -> Result<Value, TemplateError> {
    Ok(match value.kind() {
        ValueKind::Map => {
            let entries = python::entries(value)?.into_iter().filter(|(_, item)| !is_omit(item));
            let entries = entries.map(|(key, item)| Ok((key, nested_data(&item)?)));
            Value::from_pairs(entries.collect::<Result<Vec<_>, TemplateError>>()?)
        }
        ValueKind::Seq | ValueKind::Iterable => {
            let items = python::items(value)?.into_iter().filter(|item| !is_omit(item));
            Value::from(items.map(|item| nested_data(&item)).collect::<Result<Vec<_>, _>>()?)
        }
        _ => from_json(&nested_json(value, 0)?),
    })
}

fn nested_json(value: &Value, depth: usize) -> Result<Json, TemplateError> {
    if depth > python::MAX_DEPTH {
        return Err(TemplateError::new("the value is nested too deeply for JSON"));
    }
    Ok(match value.kind() {
        ValueKind::Undefined => return Err(TemplateError::undefined("the value is undefined")),
        ValueKind::None => Json::Null,
        ValueKind::Bool => Json::Bool(value.is_true()),
        ValueKind::Number => number(value),
        ValueKind::String => Json::String(value.as_str().unwrap_or_default().to_owned()),
        ValueKind::Bytes => {
            Json::String(String::from_utf8_lossy(value.as_bytes().unwrap_or_default()).into_owned())
        }
        ValueKind::Map => {
            let mut map = Map::new();
            for (key, item) in python::entries(value)? {
                if !is_omit(&item) {
                    map.insert(key_text(&key), nested_json(&item, depth + 1)?);
                }
            }
            Json::Object(map)
        }
        ValueKind::Seq | ValueKind::Iterable => Json::Array(
            python::items(value)?
                .iter()
                .filter(|item| !is_omit(item))
                .map(|item| nested_json(item, depth + 1))
                .collect::<Result<_, _>>()?,
        ),
        _ => Json::String(value.to_string()),
    })
}

fn number(value: &Value) -> Json {
    if value.is_integer() {
        if let Ok(number) = i64::try_from(value.clone()) {
            return number.into();
        }
        if let Ok(number) = u64::try_from(value.clone()) {
            return number.into();
        }
    }
    float_to_json(f64::try_from(value.clone()).unwrap_or_default())
}

/// Formats a key like `json.dumps`.
fn key_text(key: &Value) -> String {
    match key.kind() {
        ValueKind::Bool => key.is_true().to_string(),
        ValueKind::None => "null".to_owned(),
        _ => python::text(key),
    }
}

/// Format of JSON output.
#[derive(Clone, Copy, Debug)]
pub struct JsonStyle<'a> {
    /// Spaces per level. `None` writes everything on one line.
    pub indent: Option<usize>,
    /// Sorts the keys. Fails if they cannot be compared.
    pub sorted: bool,
    /// Escapes non-ASCII characters.
    pub ascii: bool,
    /// Separators between items, and between a key and its value. `None` selects Python's defaults.
    pub separators: Option<(&'a str, &'a str)>,
}

/// Formats a value like Python's json module.
pub fn write_json(value: &Value, style: &JsonStyle<'_>) -> Result<String, TemplateError> {
    size::check(value)?;
    let mut out = String::new();
    style.write(&mut out, value, 0)?;
    Ok(out)
}

impl JsonStyle<'_> {
    fn write(&self, out: &mut String, value: &Value, depth: usize) -> Result<(), TemplateError> {
        if depth > python::MAX_DEPTH {
            return Err(TemplateError::new("the value is nested too deeply for JSON"));
        }
        match value.kind() {
            ValueKind::Undefined => return Err(TemplateError::undefined("the value is undefined")),
            ValueKind::None => out.push_str("null"),
            ValueKind::Bool => out.push_str(if value.is_true() { "true" } else { "false" }),
            ValueKind::Number if value.is_integer() => out.push_str(&value.to_string()),
            ValueKind::Number => {
                let number = python::text(value);
                out.push_str(match number.as_str() {
                    "nan" => "NaN",
                    "inf" => "Infinity",
                    "-inf" => "-Infinity",
                    other => other,
                });
            }
            ValueKind::Map => {
                let mut entries = python::entries(value)?;
                if self.sorted {
                    python::sort_by_key(&mut entries, false)?;
                }
                self.group(out, '{', '}', depth, &entries, |out, (key, item)| {
                    self.text(out, &key_text(key));
                    out.push_str(self.separators.map_or(": ", |(_, key)| key));
                    self.write(out, item, depth + 1)
                })?;
            }
            ValueKind::Seq | ValueKind::Iterable => {
                let items = python::items(value)?;
                self.group(out, '[', ']', depth, &items, |out, item| {
                    self.write(out, item, depth + 1)
                })?;
            }
            _ => {
                let own =
                    value.as_object().and_then(|object| object.get_value(&python::AS_JSON.into()));
                self.text(out, &python::text(own.as_ref().unwrap_or(value)));
            }
        }
        Ok(())
    }

    fn group<T>(
        &self,
        out: &mut String,
        open: char,
        close: char,
        depth: usize,
        items: &[T],
        mut write: impl FnMut(&mut String, &T) -> Result<(), TemplateError>,
    ) -> Result<(), TemplateError> {
        out.push(open);
        for (index, item) in items.iter().enumerate() {
            if index > 0 {
                let unasked = if self.indent.is_some() { "," } else { ", " };
                out.push_str(self.separators.map_or(unasked, |(item, _)| item));
            }
            self.line(out, depth + 1);
            write(out, item)?;
        }
        if !items.is_empty() {
            self.line(out, depth);
        }
        out.push(close);
        Ok(())
    }

    fn line(&self, out: &mut String, depth: usize) {
        if let Some(indent) = self.indent {
            out.push('\n');
            out.push_str(&" ".repeat(indent * depth));
        }
    }

    fn text(&self, out: &mut String, text: &str) {
        out.push('"');
        for character in text.chars() {
            match character {
                '"' => out.push_str("\\\""),
                '\\' => out.push_str("\\\\"),
                '\n' => out.push_str("\\n"),
                '\r' => out.push_str("\\r"),
                '\t' => out.push_str("\\t"),
                '\u{8}' => out.push_str("\\b"),
                '\u{c}' => out.push_str("\\f"),
                c if (c as u32) < 0x20 || (self.ascii && !c.is_ascii()) => {
                    let mut units = [0; 2];
                    for unit in c.encode_utf16(&mut units) {
                        out.push_str(&format!("\\u{unit:04x}"));
                    }
                }
                c => out.push(c),
            }
        }
        out.push('"');
    }
}

/// Converts JSON to a value. Objects keep their order.
pub fn from_json(json: &Json) -> Value {
    match json {
        Json::Null => Value::from(()),
        Json::Bool(value) => Value::from(*value),
        Json::Number(number) => match (number.as_i64(), number.as_u64()) {
            (Some(value), _) => Value::from(value),
            (None, Some(value)) => Value::from(value),
            _ => Value::from(number.as_f64().unwrap_or_default()),
        },
        Json::String(text) => Value::from(text.as_str()),
        Json::Array(items) => items.iter().map(from_json).collect(),
        Json::Object(entries) => {
            Value::from_pairs(entries.iter().map(|(key, value)| (key.as_str(), from_json(value))))
        }
    }
}

/// Merges a JSON object into another, recursively.
pub fn merge_json(into: &mut Json, from: Json) {
    match (into, from) {
        (Json::Object(into), Json::Object(from)) => {
            for (key, value) in from {
                merge_json(into.entry(key).or_insert(Json::Null), value);
            }
        }
        (into, from) => *into = from,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_is_unchanged_after_conversion_to_a_value_and_back() {
        let json = serde_json::json!({"b": [1, -2, 1.5, null], "a": {"x": "é", "y": true}});
        assert_eq!(to_json(&from_json(&json)), Ok(json));
    }

    #[test]
    fn infinite_numbers_are_written_like_in_python() {
        let numbers = Value::from(vec![f64::INFINITY, f64::NEG_INFINITY, f64::NAN]);
        assert_eq!(to_json(&numbers), Ok(serde_json::json!(["Infinity", "-Infinity", "NaN"])));
    }

    #[test]
    fn omitted_entries_are_removed_and_undefined_values_are_an_error() {
        let omit = crate::template::omit::omit();
        let value = Value::from_pairs([("a", omit), ("b", Value::from(1))]);
        assert_eq!(to_json(&value), Ok(serde_json::json!({"b": 1})));
        assert!(to_json(&Value::UNDEFINED).is_err_and(|error| error.undefined));
    }
}
