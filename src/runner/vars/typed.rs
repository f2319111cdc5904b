//! Values of settings: their conversion to the declared type, and errors for those that have none.

use std::sync::{Arc, LazyLock};

use jiff::SignedDuration;

use super::declarations::{Argument, Declarations, Kind, plain};
use crate::source::{self, Error, Node, SourceFile, Span, Yaml, suggest};
use crate::template::{self, TemplateError, Variable};
use kup_host::boolean;

/// Keys that people write for others.
const SYNONYMS: [(&str, &str); 9] = [
    ("weekdays", "days"),
    ("weekday", "days"),
    ("tz", "timezone"),
    ("zone", "timezone"),
    ("from", "start"),
    ("begin", "start"),
    ("to", "end"),
    ("until", "end"),
    ("cmd", "command"),
];

const SECONDS: &str = "a whole number of seconds, or a duration such as 10m or 1h30m";

/// Position of values that are not from a file.
static NOWHERE: LazyLock<Span> =
    LazyLock::new(|| Span::start(&SourceFile::new(std::path::Path::new(""), "")));

/// Returns a setting with its declared type. Other variables, templates and wrong values are returned
/// unchanged.
pub(super) fn typed(declared: &Declarations, name: &str, variable: Variable) -> Variable {
    let Some(setting) = declared.setting(name) else { return variable };
    // Only scalars are data of another type: results have the type that their task gave them.
    let is_scalar = |value: &template::Value| value.as_str().is_some() || value.is_number();
    let node = match &variable {
        Variable::Data(value) if !is_scalar(value) => None,
        variable => node_of(variable),
    };
    let Some(node) = node.and_then(|node| setting.convert(name, &node).ok().flatten()) else {
        return variable;
    };
    match variable {
        Variable::Source(_) => Variable::Source(Arc::new(node)),
        Variable::Data(_) => Variable::Data(template::from_json(&node.to_json())),
    }
}

/// Gives a rendered setting its declared type, so that a template means the same as a literal. Fails for a wrong value.
pub(super) fn typed_result(
    setting: &Argument,
    name: &str,
    source: &Node,
    value: template::Value,
) -> Result<template::Value, TemplateError> {
    if value.is_undefined() || template::is_omit(&value) {
        return Ok(value);
    }
    // A literal has its type already, or is a variable of other playbooks that the run does not use.
    let rendered = template::to_json(&value)?;
    if rendered == source.to_json() {
        return Ok(value);
    }
    let converted = setting.convert(name, &Node::from_json(&rendered, &source.span));
    let converted = converted.map_err(|error| TemplateError::new(error.to_string()))?;
    Ok(converted.map_or(value, |node| template::from_json(&node.to_json())))
}

/// Returns the value of a variable with its position. Data has none.
pub fn node_of(variable: &Variable) -> Option<Arc<Node>> {
    match variable {
        Variable::Source(node) => Some(node.clone()),
        Variable::Data(value) => {
            Some(Arc::new(Node::from_json(&template::to_json(value).ok()?, &NOWHERE)))
        }
    }
}

impl Argument {
    /// Returns whether the options are those of each value in a mapping, not of the mapping.
    pub fn is_dict_of_dicts(&self) -> bool {
        self.kind == Kind::Dict && self.elements == Some(Kind::Dict)
    }

    /// Converts a value to the declared type, as far as it is not a template. Returns `None` if nothing
    /// has to be changed. Errors are located, but never show a line of the file, which may contain
    /// secrets.
    pub fn convert(&self, name: &str, node: &Node) -> Result<Option<Node>, Error> {
        let value = Value { argument: self, name, is_secret: self.is_secret };
        value.convert(self.kind, node)
    }
}

/// Creates an error about a value without an excerpt of its file.
pub fn error_at(span: &Span, message: String) -> Error {
    let file = SourceFile::new(span.path(), "");
    match span.path().as_os_str().is_empty() {
        true => Error::new(message),
        false => Error::at(Span { file, ..span.clone() }, message),
    }
}

/// Context of a value that is converted.
#[derive(Clone, Copy)]
struct Value<'a> {
    argument: &'a Argument,
    /// Name of the setting, then of the keys that lead to the value.
    name: &'a str,
    is_secret: bool,
}

impl Value<'_> {
    fn convert(self, kind: Kind, node: &Node) -> Result<Option<Node>, Error> {
        let changed = |value| Ok(Some(Node::new(value, node.span.clone())));
        match (kind, &node.value) {
            (Kind::Raw, Yaml::Null) if !self.argument.default.is_null() => {
                Ok(Some(Node::from_json(&self.argument.default, &node.span)))
            }
            (Kind::Raw, _) | (_, Yaml::Vault(_)) => Ok(None),
            (_, Yaml::Str(text)) if text.contains("{{") || text.contains("{%") => Ok(None),
            (Kind::Str | Kind::Path, Yaml::Null) => changed(Yaml::Unsafe(String::new())),
            (Kind::Str | Kind::Path, Yaml::Str(text) | Yaml::Unsafe(text)) => {
                self.check_choice(text, node)?;
                self.check_placeholders(text, node).map(|()| None)
            }
            (Kind::Str | Kind::Path, Yaml::Int(_) | Yaml::Float(_) | Yaml::Bool(_)) => {
                let text = written(node);
                self.check_choice(&text, node)?;
                changed(Yaml::Unsafe(text))
            }
            (Kind::Int | Kind::Seconds, Yaml::Int(_)) | (Kind::Bool, Yaml::Bool(_)) => Ok(None),
            (Kind::Int | Kind::Seconds | Kind::Bool, value) if is_empty(value) => {
                Ok(Some(Node::from_json(&self.argument.default, &node.span)))
            }
            (Kind::Int | Kind::Seconds, Yaml::Float(number)) if number.fract() == 0.0 => {
                changed(Yaml::Int(*number as i64))
            }
            (Kind::Int, Yaml::Str(text) | Yaml::Unsafe(text)) => match text.trim().parse() {
                Ok(number) => changed(Yaml::Int(number)),
                Err(_) => Err(self.wrong("a whole number", node)),
            },
            (Kind::Seconds, Yaml::Str(text) | Yaml::Unsafe(text)) => match seconds(text.trim()) {
                Some(number) => changed(Yaml::Int(number)),
                None => Err(self.wrong(SECONDS, node)),
            },
            (Kind::Bool, Yaml::Int(number @ (0 | 1))) => changed(Yaml::Bool(*number == 1)),
            (Kind::Bool, Yaml::Str(text) | Yaml::Unsafe(text)) => match boolean::parse(text) {
                Some(value) => changed(Yaml::Bool(value)),
                None => Err(self.wrong("true or false", node)),
            },
            (Kind::List, value) if is_empty(value) => changed(Yaml::Seq(Vec::new())),
            (Kind::Dict, value) if is_empty(value) => changed(Yaml::Map(Vec::new())),
            (Kind::List, Yaml::Seq(items)) => self.list(items, node),
            (Kind::Dict, Yaml::Map(entries)) => self.mapping(entries, node),
            // The value of `-e key=value` is a string.
            (Kind::List | Kind::Dict, Yaml::Str(text) | Yaml::Unsafe(text))
                if text.trim_start().starts_with(['[', '{']) =>
            {
                let parsed = source::load_str(text, node.span.path());
                let parsed = parsed.map_err(|_| self.wrong(expected(kind), node))?;
                if parsed.as_str().is_some() {
                    return Err(self.wrong(expected(kind), node));
                }
                Ok(Some(self.convert(kind, &parsed)?.unwrap_or(parsed)))
            }
            (Kind::List, _) if self.argument.elements != Some(Kind::Dict) => {
                let text = node.as_str().map_or_else(|| written(node), str::to_owned);
                if node.as_map().is_some() {
                    return Err(self.wrong("a list", node));
                }
                let items = text.split(',').map(str::trim).filter(|item| !item.is_empty());
                let item = |text: &str| Node::new(Yaml::Unsafe(text.to_owned()), node.span.clone());
                let items: Vec<_> = items.map(item).collect();
                self.list(&items, node)?;
                changed(Yaml::Seq(items))
            }
            (Kind::Int, _) => Err(self.wrong("a whole number", node)),
            (Kind::Seconds, _) => Err(self.wrong(SECONDS, node)),
            (Kind::Bool, _) => Err(self.wrong("true or false", node)),
            (Kind::Str | Kind::Path, _) => Err(self.wrong("a string", node)),
            (Kind::List | Kind::Dict, _) => Err(self.wrong(expected(kind), node)),
        }
    }

    fn list(self, items: &[Node], node: &Node) -> Result<Option<Node>, Error> {
        let kind = self.argument.elements.unwrap_or(Kind::Raw);
        let mut converted = Vec::new();
        for (index, item) in items.iter().enumerate() {
            let name = format!("{}[{index}]", self.name);
            let value = Value { name: &name, ..self };
            converted.push(match (kind, &item.value) {
                (Kind::Dict, Yaml::Map(entries)) => value.options(entries, item)?,
                _ => value.convert(kind, item)?,
            });
        }
        Ok(merged(converted, items).map(|items| Node::new(Yaml::Seq(items), node.span.clone())))
    }

    fn mapping(self, entries: &[(Node, Node)], node: &Node) -> Result<Option<Node>, Error> {
        if self.argument.elements == Some(Kind::Str) {
            return self.strings(entries, node);
        }
        if !self.argument.is_dict_of_dicts() {
            return self.options(entries, node);
        }
        let values = entries.iter().map(|(key, value)| {
            let name = format!("{}.{}", self.name, key.as_str().unwrap_or_default());
            match &value.value {
                Yaml::Map(entries) => Value { name: &name, ..self }.options(entries, value),
                _ => Value { name: &name, ..self }.convert(Kind::Dict, value).map(|_| None),
            }
        });
        Ok(with_values(values.collect::<Result<_, _>>()?, entries, node))
    }

    /// Converts the values of a mapping with any keys, such as labels.
    fn strings(self, entries: &[(Node, Node)], node: &Node) -> Result<Option<Node>, Error> {
        let values = entries.iter().map(|(key, value)| {
            let name = format!("{}.{}", self.name, key.as_str().unwrap_or_default());
            Value { name: &name, ..self }.convert(Kind::Str, value)
        });
        Ok(with_values(values.collect::<Result<_, _>>()?, entries, node))
    }

    /// Checks the keys of a mapping, and converts their values.
    fn options(self, entries: &[(Node, Node)], node: &Node) -> Result<Option<Node>, Error> {
        let options = &self.argument.options;
        if entries.is_empty() || options.is_empty() {
            return Ok(None);
        }
        let mut values = Vec::new();
        for (key, value) in entries {
            let text = key.as_str().map_or_else(|| written(key), str::to_owned);
            let Some(argument) = options.get(&text) else { return Err(self.unknown(&text, key)) };
            let name = format!("{}.{text}", self.name);
            let is_secret = self.is_secret || argument.is_secret;
            values.push(match value.value {
                Yaml::Null => None,
                _ => Value { argument, name: &name, is_secret }.convert(argument.kind, value)?,
            });
        }
        let is_missing = |name: &str| node.get(name).is_none_or(|node| node.value == Yaml::Null);
        if let Some((missing, _)) =
            options.iter().find(|(name, option)| option.required && is_missing(name))
        {
            let text = format!("cannot use '{}': '{missing}' is missing", self.name);
            return Err(error_at(&node.span, text));
        }
        Ok(with_values(values, entries, node))
    }

    fn unknown(self, key: &str, node: &Node) -> Error {
        let options = &self.argument.options;
        let names = || options.keys().map(String::as_str);
        let synonym = SYNONYMS.iter().find(|(name, _)| *name == plain(key)).map(|(_, it)| *it);
        let meant = synonym
            .filter(|name| options.contains_key(*name))
            .or_else(|| names().find(|name| plain(name) == plain(key)))
            .or_else(|| suggest(key, names()));
        let text = format!("cannot use '{}': unknown key '{key}'", self.name);
        error_at(&node.span, text).with_help(match meant {
            Some(name) => format!("did you mean '{name}'?"),
            None => format!("use {}", names().collect::<Vec<_>>().join(", ")),
        })
    }

    fn check_choice(self, text: &str, node: &Node) -> Result<(), Error> {
        let choices = &self.argument.choices;
        if choices.is_empty() || choices.iter().any(|choice| choice == text) {
            return Ok(());
        }
        Err(self.wrong(
            &choices.join(", ").replacen(", ", " or ", usize::from(choices.len() == 2)),
            node,
        ))
    }

    fn check_placeholders(self, text: &str, node: &Node) -> Result<(), Error> {
        let known = &self.argument.placeholders;
        if known.is_empty() || text.is_empty() {
            return Ok(());
        }
        let names = || known.keys().map(String::as_str);
        let used = text.split('{').skip(1).map(|rest| rest.split('}').next().unwrap_or_default());
        let used: Vec<_> = used.collect();
        let problem = match used.iter().find(|name| !known.contains_key(**name)) {
            Some(unknown) => {
                Some((format!("unknown placeholder '{{{unknown}}}'"), suggest(unknown, names())))
            }
            None => known
                .iter()
                .find(|(name, needed)| **needed && !used.contains(&name.as_str()))
                .map(|(name, _)| (format!("'{{{name}}}' is missing"), None)),
        };
        let Some((problem, meant)) = problem else { return Ok(()) };
        let error = error_at(&node.span, format!("cannot use '{}': {problem}", self.name));
        Err(error.with_help(match meant {
            Some(name) => format!("did you mean '{{{name}}}'?"),
            None => format!(
                "use {}",
                names().map(|name| format!("{{{name}}}")).collect::<Vec<_>>().join(", ")
            ),
        }))
    }

    fn wrong(self, expected: &str, node: &Node) -> Error {
        let found = match &node.value {
            _ if self.is_secret => node.kind().to_owned(),
            Yaml::Null | Yaml::Seq(_) | Yaml::Map(_) | Yaml::Vault(_) => node.kind().to_owned(),
            Yaml::Str(text) | Yaml::Unsafe(text) => format!("'{text}'"),
            Yaml::Bool(_) | Yaml::Int(_) | Yaml::Float(_) => format!("'{}'", written(node)),
        };
        let text = format!("cannot use '{}': expected {expected}, not {found}", self.name);
        error_at(&node.span, text)
    }
}

/// Parses a number, or a duration with the units `d`, `h`, `m` and `s`.
fn seconds(text: &str) -> Option<i64> {
    // The library also reads `10M`, which is a month to some people.
    let duration = || {
        let span = text.parse::<jiff::Span>().ok().filter(|_| text == text.to_lowercase())?;
        span.to_duration(jiff::SpanRelativeTo::days_are_24_hours()).ok()
    };
    let is_whole = |time: &SignedDuration| time.subsec_nanos() == 0 && !time.is_negative();
    text.parse().ok().or_else(|| duration().filter(is_whole).map(|time| time.as_secs()))
}

fn expected(kind: Kind) -> &'static str {
    if kind == Kind::List { "a list" } else { "a mapping" }
}

/// Returns whether a value means that nothing is set.
fn is_empty(value: &Yaml) -> bool {
    match value {
        Yaml::Null => true,
        Yaml::Str(text) | Yaml::Unsafe(text) => text.trim().is_empty(),
        _ => false,
    }
}

/// Replaces the values that were converted. Returns `None` if there are none.
fn merged(converted: Vec<Option<Node>>, old: &[Node]) -> Option<Vec<Node>> {
    converted.iter().any(Option::is_some).then(|| {
        converted
            .into_iter()
            .zip(old)
            .map(|(new, old)| new.unwrap_or_else(|| old.clone()))
            .collect()
    })
}

/// Replaces the converted values of a mapping. Returns `None` if there are none.
fn with_values(values: Vec<Option<Node>>, entries: &[(Node, Node)], node: &Node) -> Option<Node> {
    let old: Vec<_> = entries.iter().map(|(_, value)| value.clone()).collect();
    let keys = entries.iter().map(|(key, _)| key.clone());
    Some(Node::new(Yaml::Map(keys.zip(merged(values, &old)?).collect()), node.span.clone()))
}

/// Returns a scalar as it is written in its file, or else as Python prints it.
fn written(node: &Node) -> String {
    node.written().unwrap_or_else(|| template::python_text(&template::from_json(&node.to_json())))
}
