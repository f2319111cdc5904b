//! Schemas of single values. As in Ansible, each can be a template, and many can also be a string.

use serde_json::{Map, Value as Json, json};

const TEMPLATE: &str = r"\{\{|\{%";
/// Words for booleans.
const BOOLEAN: &str = "^([Yy]|[Yy]es|YES|[Nn]|[Nn]o|NO|[Oo]n|ON|[Oo]ff|OFF|[Tt]|[Tt]rue|TRUE|[Ff]|[Ff]alse|FALSE|[01]|)$";

/// Returns the schema of a value that can also be a string of this form, or a template.
pub(super) fn or_text(schema: Json, pattern: &str) -> Json {
    let text = json!({"type": "string", "pattern": format!("{pattern}|{TEMPLATE}")});
    json!({"anyOf": [schema, text]})
}

/// Returns the schema of a value that is not a string unless it is a template.
pub(super) fn or_template(schema: Json) -> Json {
    or_text(schema, "^$")
}

pub(super) fn text() -> Json {
    json!({"type": ["string", "number", "boolean", "null"]})
}

pub(super) fn boolean() -> Json {
    or_text(json!({"enum": [true, false, 0, 1, null]}), BOOLEAN)
}

pub(super) fn integer() -> Json {
    or_text(json!({"type": ["integer", "null"]}), r"^\s*-?[0-9]*\s*$")
}

pub(super) fn seconds() -> Json {
    or_text(json!({"type": ["integer", "null"]}), r"^\s*(-?[0-9]*|([0-9.]+ ?[a-z]+ ?)+)\s*$")
}

pub(super) fn number() -> Json {
    or_text(json!({"type": ["number", "null"]}), r"^\s*-?[0-9.]*\s*$")
}

pub(super) fn list(items: Json) -> Json {
    json!({"anyOf": [{"type": "array", "items": items}, text()]})
}

/// Returns the schema of the values that a module accepts for an argument, from the schema of the argument's type.
pub(super) fn accepted(schema: &Json, definitions: &Json) -> Json {
    let mut accepted = accepted_type(schema, definitions, 0);
    if let Some(about) = schema.get("description").and_then(Json::as_str) {
        accepted["description"] = json!(about.replace('\n', " "));
    }
    accepted
}

fn accepted_type(schema: &Json, definitions: &Json, depth: usize) -> Json {
    let inner = |schema: &Json| accepted_type(schema, definitions, depth + 1);
    // A definition that contains itself is cut off.
    let (Some(entries), true) = (schema.as_object(), depth < 12) else { return json!({}) };
    if let Some(name) = entries.get("$ref").and_then(Json::as_str) {
        return inner(&definitions[name.rsplit('/').next().unwrap_or_default()]);
    }
    if let Some(choices) = choices(schema, definitions) {
        return or_template(json!({"enum": choices}));
    }
    if let Some(parts) = entries.get("anyOf").or(entries.get("oneOf")).and_then(Json::as_array) {
        return json!({"anyOf": parts.iter().map(inner).collect::<Vec<_>>()});
    }
    let kinds = match entries.get("type") {
        Some(Json::Array(kinds)) => kinds.iter().filter_map(Json::as_str).collect(),
        Some(Json::String(kind)) => vec![kind.as_str()],
        _ => return json!({}),
    };
    let mut kinds = kinds.into_iter().filter(|kind| *kind != "null");
    match (kinds.next(), kinds.next()) {
        (Some("string"), None) => text(),
        (Some("boolean"), None) => boolean(),
        (Some("integer"), None) => integer(),
        (Some("number"), None) => number(),
        (Some("array"), None) => list(entries.get("items").map_or_else(|| json!({}), inner)),
        (Some("object"), None) => or_template(object(entries, &inner)),
        (None, _) => json!({"type": "null"}),
        // A value with several types has a form of its own.
        _ => json!({}),
    }
}

fn object(entries: &Map<String, Json>, inner: &dyn Fn(&Json) -> Json) -> Json {
    let mut object = json!({"type": ["object", "null"]});
    if let Some(properties) = entries.get("properties").and_then(Json::as_object) {
        let properties = properties.iter().map(|(name, schema)| (name.clone(), inner(schema)));
        object["properties"] = properties.collect();
    }
    if let Some(others) = entries.get("additionalProperties") {
        object["additionalProperties"] =
            if others.is_object() { inner(others) } else { others.clone() };
    }
    object
}

/// Returns the allowed values, if the type is a choice.
fn choices(schema: &Json, definitions: &Json) -> Option<Vec<Json>> {
    if let Some(value) = schema.get("const") {
        return Some(vec![value.clone()]);
    }
    if let Some(values) = schema["enum"].as_array() {
        return Some(values.clone());
    }
    if schema["type"] == "null" {
        return Some(vec![Json::Null]);
    }
    if let Some(name) = schema["$ref"].as_str() {
        return choices(&definitions[name.rsplit('/').next().unwrap_or_default()], definitions);
    }
    let parts = schema["oneOf"].as_array().or(schema["anyOf"].as_array())?;
    let parts = parts.iter().map(|part| choices(part, definitions));
    Some(parts.collect::<Option<Vec<_>>>()?.concat())
}
