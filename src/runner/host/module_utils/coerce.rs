//! Converts arguments to the types that a module expects, as Ansible does: a number or list to a
//! string, a string to a number.

use std::fmt;

use schemars::JsonSchema;
use serde::de::{Deserializer, Error, Visitor};
use serde_json::{Value as Json, json};

use super::fields::{Fields, fields};
use crate::{boolean, python_text};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Kind {
    Text,
    Integer,
    Number,
    Boolean,
}

/// String arguments that name a file. A list is not converted for them, because the result would
/// not be a path.
const PATHS: &[&str] = &[
    "backup_dir",
    "chdir",
    "creates",
    "dest",
    "dir",
    "fact_path",
    "file",
    "folder",
    "kubeconfig",
    "path",
    "removes",
    "src",
];

/// Converts each value to the type of its field in `T` where the conversion is unambiguous. Other
/// values are left unchanged and rejected later.
pub fn coerced<T: JsonSchema>(arguments: Json) -> Json {
    convert(fields::<T>(), arguments)
}

fn convert(fields: &Fields, arguments: Json) -> Json {
    let Json::Object(mut arguments) = arguments else {
        return arguments;
    };
    for (name, value) in &mut arguments {
        if (value.is_array() || value.is_object()) && PATHS.contains(&name.as_str()) {
            continue;
        }
        if let Some(better) = fields.kinds.get(name).and_then(|kind| read(*kind, value)) {
            *value = better;
        }
    }
    Json::Object(arguments)
}

/// Returns the type of a field, ignoring null.
pub(super) fn kind(field: &Json) -> Option<Kind> {
    // An enumeration is not a free string.
    if field.get("enum").is_some() {
        return None;
    }
    let types = match field.get("type")? {
        Json::Array(types) => types.iter().filter_map(Json::as_str).collect(),
        one => vec![one.as_str()?],
    };
    let types: Vec<_> = types.into_iter().filter(|name| *name != "null").collect();
    match types[..] {
        ["string"] => Some(Kind::Text),
        ["integer"] => Some(Kind::Integer),
        ["number"] => Some(Kind::Number),
        ["boolean"] => Some(Kind::Boolean),
        _ => None,
    }
}

fn read(kind: Kind, value: &Json) -> Option<Json> {
    match (kind, value) {
        (Kind::Text, Json::String(_) | Json::Null) => None,
        (Kind::Text, other) => Some(json!(python_text::text(other))),
        (Kind::Integer, Json::String(text)) => Some(json!(text.trim().parse::<i64>().ok()?)),
        (Kind::Integer, Json::Number(number)) => {
            let number = number.as_f64().filter(|number| number.fract() == 0.0)?;
            Some(json!(number as i64))
        }
        (Kind::Number, Json::String(text)) => Some(json!(text.trim().parse::<f64>().ok()?)),
        (Kind::Boolean, Json::String(text)) => Some(json!(boolean::parse(text)?)),
        (Kind::Boolean, Json::Number(number)) => Some(json!(boolean::parse(&number.to_string())?)),
        _ => None,
    }
}

/// Deserializes a boolean: `yes`, `on`, `1`, `true`, `t`, `y` and their opposites, in any case, as
/// strings or as plain values.
pub fn boolean<'de, D: Deserializer<'de>>(deserializer: D) -> Result<bool, D::Error> {
    struct Lenient;
    impl Visitor<'_> for Lenient {
        type Value = bool;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a boolean (yes or no)")
        }

        fn visit_bool<E: Error>(self, value: bool) -> Result<bool, E> {
            Ok(value)
        }

        fn visit_u64<E: Error>(self, value: u64) -> Result<bool, E> {
            self.visit_str(&value.to_string())
        }

        fn visit_i64<E: Error>(self, value: i64) -> Result<bool, E> {
            self.visit_str(&value.to_string())
        }

        fn visit_str<E: Error>(self, value: &str) -> Result<bool, E> {
            boolean::parse(value).ok_or_else(|| E::custom(crate::boolean::invalid(value)))
        }
    }
    deserializer.deserialize_any(Lenient)
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Debug, PartialEq, Deserialize, JsonSchema)]
    struct Arguments {
        text: String,
        number: Option<u8>,
        flag: bool,
    }

    #[test]
    fn scalar_is_converted_to_the_expected_type() {
        let given = json!({"text": true, "number": "3", "flag": "yes"});
        let read: Arguments = serde_json::from_value(coerced::<Arguments>(given)).unwrap();
        assert_eq!(read, Arguments { text: "True".to_owned(), number: Some(3), flag: true });
    }

    #[test]
    fn value_is_unchanged_when_not_convertible() {
        let given = json!({"text": null, "number": "x", "flag": "maybe"});
        assert_eq!(coerced::<Arguments>(given.clone()), given);
    }

    #[test]
    fn list_becomes_a_string_except_for_paths() {
        #[derive(JsonSchema)]
        #[allow(dead_code)] // Its schema alone is used.
        struct Arguments {
            text: String,
            dest: Option<String>,
        }
        let given = json!({"text": ["a", {"b": 1}], "dest": ["a"]});
        let expected = json!({"text": "['a', {'b': 1}]", "dest": ["a"]});
        assert_eq!(coerced::<Arguments>(given), expected);
    }
}
