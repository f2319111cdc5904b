//! Filters that convert from and to JSON and YAML, in the format of Python's `json` and PyYAML.

use std::path::Path;

use crate::source::{self, Node, Yaml};
use crate::template::python::call::{Call, Plugin};
use crate::template::yaml::{self, Style};
use crate::template::{JsonStyle, TemplateError, Value, from_json, python, write_json};

pub(super) const FILTERS: &[Plugin] = &[
    Plugin::new("to_json", &["a", "**"], to_json),
    Plugin::new("to_nice_json", &["a", "indent", "sort_keys", "**"], nice_json),
    Plugin::new("tojson", &["value", "indent"], tojson),
    Plugin::new("from_json", &["string", "**"], parse_json),
    Plugin::new("to_yaml", &["a", "**"], |call| to_yaml(call, Style::default())),
    Plugin::new("to_nice_yaml", &["a", "indent", "**"], nice_yaml),
    Plugin::lenient("from_yaml", &["data"], from_yaml),
    Plugin::lenient("from_yaml_all", &["data"], from_yaml_all),
];

fn option<'a>(call: &'a Call, name: &str) -> Option<&'a Value> {
    call.get(name).or_else(|| call.keywords.iter().find(|(key, _)| key == name).map(|(_, v)| v))
}

fn flag(call: &Call, name: &str, default: bool) -> bool {
    option(call, name).map_or(default, Value::is_true)
}

fn number(call: &Call, name: &str) -> Result<Option<usize>, TemplateError> {
    match option(call, name).filter(|value| !value.is_none()) {
        None => Ok(None),
        Some(value) => Ok(usize::try_from(call.as_integer(name, value)?).ok().map(|n| n.min(100))),
    }
}

/// The filter `to_json(separators=(item, key), …)`, like `json.dumps`.
fn to_json(call: &mut Call) -> Result<Value, TemplateError> {
    let given = option(call, "separators").filter(|value| !value.is_none());
    let given = given.map(python::items).transpose()?;
    let texts: Option<Vec<_>> = given.map(|given| given.iter().map(python::text).collect());
    let separators = match texts.as_deref() {
        None => None,
        Some([item, key]) => Some((item.as_str(), key.as_str())),
        Some(_) => {
            return Err(TemplateError::new(
                "separators must be two strings: for items and for keys",
            ));
        }
    };
    json(call, None, false, separators)
}

fn nice_json(call: &mut Call) -> Result<Value, TemplateError> {
    json(call, Some(4), true, None)
}

/// Formats a value like `json.dumps(indent=…, sort_keys=…, ensure_ascii=…)`.
fn json(
    call: &mut Call,
    indent: Option<usize>,
    sorted: bool,
    separators: Option<(&str, &str)>,
) -> Result<Value, TemplateError> {
    let style = JsonStyle {
        indent: number(call, "indent")?.or(indent),
        sorted: flag(call, "sort_keys", sorted),
        ascii: flag(call, "ensure_ascii", true),
        separators,
    };
    let text = write_json(call.value()?, &style)
        .map_err(|error| if error.undefined { call.undefined() } else { error })?;
    Ok(Value::from(text))
}

/// The filter `tojson` of Jinja2: sorts the keys and escapes the characters that are special in
/// HTML.
fn tojson(call: &mut Call) -> Result<Value, TemplateError> {
    let text = json(call, None, true, None)?;
    let text = python::text(&text);
    let safe = [('<', "\\u003c"), ('>', "\\u003e"), ('&', "\\u0026"), ('\'', "\\u0027")];
    Ok(Value::from(safe.iter().fold(text, |text, (from, to)| text.replace(*from, to))))
}

fn parse_json(call: &mut Call) -> Result<Value, TemplateError> {
    let value = call.value()?;
    let Some(text) = value.as_str() else {
        return Err(TemplateError::new(format!(
            "the JSON object must be str, bytes or bytearray, not {}",
            python::type_name(value)
        )));
    };
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    serde_json::from_str(text).map(|json| from_json(&json)).or_else(|error| {
        // Python's json module also supports NaN and Infinity.
        let node = source::load_json_str(text, Path::new("<from_json>"));
        node.map(|node| plain(&node)).ok_or_else(|| call.error(error))
    })
}

fn nice_yaml(call: &mut Call) -> Result<Value, TemplateError> {
    let indent = number(call, "indent")?.unwrap_or(4);
    to_yaml(call, Style { indent, flow_leaves: false, ..Style::default() })
}

fn to_yaml(call: &mut Call, mut style: Style) -> Result<Value, TemplateError> {
    style.indent = number(call, "indent")?.unwrap_or(style.indent).clamp(1, 9);
    style.sorted = flag(call, "sort_keys", true);
    if let Some(width) = option(call, "width") {
        style.width = usize::try_from(call.as_integer("width", width)?).unwrap_or(style.width);
    }
    if let Some(flow) = option(call, "default_flow_style") {
        style.flow_leaves = flow.is_none();
        style.flow_always = flow.is_true();
    }
    style.explicit_start = flag(call, "explicit_start", false);
    style.explicit_end = flag(call, "explicit_end", false);
    let text = yaml::dump(call.value()?, &style)
        .map_err(|error| if error.undefined { call.undefined() } else { error })?;
    Ok(Value::from(text))
}

fn from_yaml(call: &mut Call) -> Result<Value, TemplateError> {
    let value = call.value()?;
    let Some(text) = value.as_str() else { return Ok(value.clone()) };
    source::load_yaml_str(text, Path::new("<from_yaml>"))
        .map(|node| plain(&node))
        .map_err(|error| call.error(error.message))
}

fn from_yaml_all(call: &mut Call) -> Result<Value, TemplateError> {
    let value = call.value()?;
    let Some(text) = value.as_str() else { return Ok(value.clone()) };
    source::load_all_str(text, Path::new("<from_yaml_all>"))
        .map(|nodes| nodes.iter().map(plain).collect())
        .map_err(|error| call.error(error.message))
}

/// Converts a node without rendering templates.
fn plain(node: &Node) -> Value {
    match &node.value {
        Yaml::Null => Value::from(()),
        Yaml::Bool(value) => Value::from(*value),
        Yaml::Int(value) => Value::from(*value),
        Yaml::Float(value) => Value::from(*value),
        Yaml::Str(text) | Yaml::Unsafe(text) | Yaml::Vault(text) => Value::from(text.as_str()),
        Yaml::Seq(items) => items.iter().map(plain).collect(),
        Yaml::Map(entries) => {
            Value::from_pairs(entries.iter().map(|(key, value)| (plain(key), plain(value))))
        }
    }
}
