//! Documentation of modules, from the types of their arguments.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};

use crate::actions::Registry;
use crate::upgrade::MODULES;
use kup_host::module_utils::SchemaOf;

/// A module and its arguments.
pub(crate) struct ModuleDoc {
    pub name: &'static str,
    pub description: String,
    pub arguments: Vec<Argument>,
    pub results: Vec<ReturnValue>,
}

pub(crate) struct ReturnValue {
    pub name: String,
    pub kind: String,
    pub description: String,
}

pub(crate) struct Argument {
    /// The name, then its aliases.
    pub names: Vec<String>,
    pub kind: String,
    pub is_required: bool,
    pub default: Option<String>,
    pub description: String,
}

/// Returns the JSON Schema of a module's arguments.
pub(crate) fn schema(name: &str) -> Option<Json> {
    Some((MODULES.find(name)?.schema)().to_value())
}

/// Returns the documentation of all modules.
pub(crate) fn all(registry: &Registry) -> impl Iterator<Item = ModuleDoc> {
    registry.names().into_iter().filter_map(|name| find(registry, name))
}

/// Returns the documentation of a module, or None if it does not exist.
pub(crate) fn find(registry: &Registry, name: &str) -> Option<ModuleDoc> {
    let spec = registry.find(name).filter(|spec| !spec.declaration.is_internal)?;
    let (name, arguments, validate) = (spec.declaration.name, (spec.arguments)(), spec.validate);
    let schema = (spec.schema)().to_value();
    let empty = serde_json::Map::new();
    let properties = schema.get("properties").and_then(Json::as_object).unwrap_or(&empty);
    let shown = properties.iter().filter(|(name, _)| !name.starts_with('_'));
    let arguments = shown.map(|(name, property)| {
        let aliases = arguments
            .iter()
            .filter(|alias| !properties.contains_key(**alias) && is_alias(alias, name, validate));
        let (kind, mut values) = kind(property, &schema["$defs"]);
        let default = match &property["default"] {
            Json::Null => None,
            Json::String(text) if text.is_empty() => None,
            Json::Array(items) if items.is_empty() => None,
            Json::String(text) => Some(text.clone()),
            other => Some(other.to_string()),
        };
        let about = without_default(description(property), default.as_deref());
        // Some descriptions explain the values themselves: "`held` holds the packages".
        values.retain(|value| {
            let name = value.split(':').next().unwrap_or_default();
            !about.split(&format!("{name} ")).skip(1).any(|rest| {
                rest.split([' ', ','])
                    .take(2)
                    .any(|word| word.ends_with('s') && !word.starts_with('`'))
            })
        });
        let about = format!("{about} {}", values.join("; "));
        Argument {
            names: std::iter::once(name.clone())
                .chain(aliases.map(|alias| (*alias).to_owned()))
                .collect(),
            kind,
            is_required: schema["required"]
                .as_array()
                .is_some_and(|all| all.contains(&json!(name))),
            default,
            description: about.trim().to_owned(),
        }
    });
    let connection = match spec.declaration.quirks.connects_with {
        Some(_) => {
            " Also takes the connection arguments of kubernetes.core, such as `kubeconfig` and `context`."
        }
        None => "",
    };
    Some(ModuleDoc {
        name,
        description: description(&schema) + connection,
        arguments: arguments.collect(),
        results: all_results(spec.results),
    })
}

/// Removes the sentence of a description that only repeats the default, which is shown next to it.
fn without_default(description: String, default: Option<&str>) -> String {
    let Some(default) = default else { return description };
    description
        .replace(&format!(" Default: `{default}`."), "")
        .replace(&format!(" Default: {default}."), "")
}

/// Returns the fields of a result that have a description. The others are internal.
fn results(schema: &Json) -> Vec<ReturnValue> {
    let fields = schema["properties"].as_object().into_iter().flatten();
    let values = fields.map(|(name, field)| ReturnValue {
        name: name.clone(),
        kind: kind(field, &schema["$defs"]).0,
        description: description(field),
    });
    values.filter(|value| !value.description.is_empty()).collect()
}

/// Returns the results of all kinds of calls. A name that several of them have is described once.
fn all_results(schemas: &[SchemaOf]) -> Vec<ReturnValue> {
    let mut all: Vec<_> = schemas.iter().flat_map(|schema| results(&schema().to_value())).collect();
    let mut names = BTreeSet::new();
    all.retain(|value| names.insert(value.name.clone()));
    all
}

/// Returns whether serde takes both names for one argument.
fn is_alias(alias: &str, name: &str, validate: fn(Json) -> Result<(), String>) -> bool {
    let duplicate = format!("duplicate field `{name}`");
    let values = [json!("0"), json!([]), json!({}), json!("yes"), json!("sha1"), json!("1.0.0")];
    values.into_iter().any(|value| {
        let both = validate(json!({name: value, alias: value}));
        both.is_err_and(|error| error.contains(&duplicate))
    })
}

pub(super) fn description(schema: &Json) -> String {
    schema["description"].as_str().unwrap_or_default().replace('\n', " ")
}

/// Returns the type in words, and the meaning of its values.
pub(super) fn kind(schema: &Json, definitions: &Json) -> (String, Vec<String>) {
    if let Some(name) = schema["$ref"].as_str().and_then(|name| name.rsplit('/').next()) {
        return kind(&definitions[name], definitions);
    }
    if let Some(value) = schema["const"].as_str() {
        let about = description(schema);
        let about =
            (!about.is_empty()).then(|| format!("`{value}`: {}", about.trim_end_matches('.')));
        return (format!("`{value}`"), about.into_iter().collect());
    }
    if let Some(values) = schema["enum"].as_array() {
        let values = values.iter().filter_map(Json::as_str).map(|value| format!("`{value}`"));
        return (values.collect::<Vec<_>>().join(", "), Vec::new());
    }
    if let Some(parts) = schema["anyOf"].as_array().or(schema["oneOf"].as_array()) {
        let parts = parts.iter().filter(|part| part["type"] != "null");
        let (kinds, values): (Vec<_>, Vec<_>) = parts.map(|part| kind(part, definitions)).unzip();
        return (kinds.join(", "), values.concat());
    }
    let name = match &schema["type"] {
        Json::Array(names) => names.iter().find(|name| *name != "null").and_then(Json::as_str),
        name => name.as_str(),
    };
    let word = match name {
        Some("array") => match kind(&schema["items"], definitions).0.as_str() {
            "any" => "list".to_owned(),
            items => format!("list of {items}"),
        },
        Some("object") => "mapping".to_owned(),
        Some(name) => name.to_owned(),
        None => "any".to_owned(),
    };
    (word, Vec::new())
}
