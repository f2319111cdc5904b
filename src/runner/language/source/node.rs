//! YAML values with their line and column.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use serde_json::Value as Json;

use super::Error;

/// A file, or the text of `-e`, that contains values.
#[derive(Debug)]
pub struct SourceFile {
    pub path: PathBuf,
    pub text: String,
    /// Byte offsets of the lines, computed on first use.
    starts: OnceLock<Vec<usize>>,
}

impl SourceFile {
    /// Returns the position of a byte. Offsets after the end of the text mean its end.
    pub fn span(self: &Arc<Self>, byte: usize) -> Span {
        let starts = self.starts.get_or_init(|| line_starts(&self.text));
        let byte = (0..=byte.min(self.text.len())).rfind(|at| self.text.is_char_boundary(*at));
        let byte = byte.unwrap_or_default();
        let line = starts.partition_point(|start| *start <= byte).max(1);
        let start = starts.get(line - 1).copied().unwrap_or_default();
        let column = self.text.get(start..byte).unwrap_or_default().chars().count() + 1;
        Span { file: self.clone(), line, column }
    }

    pub fn new(path: &Path, text: &str) -> Arc<Self> {
        Arc::new(Self { path: path.to_owned(), text: text.to_owned(), starts: OnceLock::new() })
    }

    /// Returns a line without its line ending. Lines are counted from 1.
    pub fn line(&self, number: usize) -> Option<&str> {
        let starts = self.starts.get_or_init(|| line_starts(&self.text));
        let start = *starts.get(number.checked_sub(1)?)?;
        let end = starts.get(number).copied().unwrap_or(self.text.len());
        // There is no line after the last line ending.
        let line = self.text.get(start..end).filter(|line| !line.is_empty())?;
        let line = line.strip_suffix('\n').unwrap_or(line);
        Some(line.strip_suffix('\r').unwrap_or(line))
    }

    /// Returns all lines, counted as in positions.
    pub fn lines(&self) -> impl Iterator<Item = &str> {
        (1..).map_while(|number| self.line(number))
    }
}

/// Returns the byte offsets of all lines. They end with `\n`, `\r\n` or a lone `\r`, as in YAML.
fn line_starts(text: &str) -> Vec<usize> {
    let bytes = text.as_bytes();
    let ends = bytes.iter().enumerate().filter(|(at, byte)| match byte {
        b'\n' => true,
        b'\r' => bytes.get(at + 1) != Some(&b'\n'),
        _ => false,
    });
    std::iter::once(0).chain(ends.map(|(at, _)| at + 1)).collect()
}

impl PartialEq for SourceFile {
    fn eq(&self, other: &Self) -> bool {
        (&self.path, &self.text) == (&other.path, &other.text)
    }
}

impl Eq for SourceFile {}

/// A position in a [`SourceFile`]. Line and column are counted from 1, and the column in
/// characters.
#[derive(Clone, PartialEq, Eq)]
pub struct Span {
    pub file: Arc<SourceFile>,
    pub line: usize,
    pub column: usize,
}

impl Span {
    /// Returns the position of the first character of a file.
    pub fn start(file: &Arc<SourceFile>) -> Self {
        Self { file: file.clone(), line: 1, column: 1 }
    }

    /// Creates an error at this position.
    pub fn error(&self, message: impl Into<String>) -> Error {
        Error::at(self.clone(), message)
    }

    pub fn path(&self) -> &Path {
        &self.file.path
    }
}

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.file.path.display(), self.line, self.column)
    }
}

impl fmt::Debug for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

/// A YAML value and its position.
#[derive(Clone, Debug, PartialEq)]
pub struct Node {
    pub value: Yaml,
    pub span: Span,
}

/// A YAML 1.1 value, as PyYAML's safe loader reads it.
#[derive(Clone, Debug, PartialEq)]
pub enum Yaml {
    Null,
    Bool(bool),
    Int(i64),
    Float(f64),
    /// String that can contain templates.
    Str(String),
    /// `!unsafe` string, which is never rendered.
    Unsafe(String),
    /// `!vault` ciphertext, decrypted on access.
    Vault(String),
    Seq(Vec<Node>),
    /// Entries in the order of the file. A duplicate key has its last value.
    Map(Vec<(Node, Node)>),
}

/// Converts a float to JSON. JSON has no infinite numbers, so they become the words that Python
/// writes.
pub fn float_to_json(value: f64) -> Json {
    match serde_json::Number::from_f64(value) {
        Some(number) => Json::Number(number),
        None if value.is_nan() => "NaN".into(),
        None if value > 0.0 => "Infinity".into(),
        None => "-Infinity".into(),
    }
}

impl Node {
    pub fn new(value: Yaml, span: Span) -> Self {
        Self { value, span }
    }

    pub fn as_str(&self) -> Option<&str> {
        match &self.value {
            Yaml::Str(text) | Yaml::Unsafe(text) => Some(text),
            _ => None,
        }
    }

    pub fn as_seq(&self) -> Option<&[Node]> {
        match &self.value {
            Yaml::Seq(items) => Some(items),
            _ => None,
        }
    }

    pub fn as_map(&self) -> Option<&[(Node, Node)]> {
        match &self.value {
            Yaml::Map(entries) => Some(entries),
            _ => None,
        }
    }

    /// Returns the value of a string key in a mapping.
    pub fn get(&self, key: &str) -> Option<&Node> {
        self.as_map()?.iter().find(|(k, _)| k.as_str() == Some(key)).map(|(_, v)| v)
    }

    /// Returns the mapping without one string key.
    pub fn without(&self, key: &str) -> Self {
        let entries = self.as_map().unwrap_or_default().iter();
        let entries = entries.filter(|(k, _)| k.as_str() != Some(key)).cloned().collect();
        Self::new(Yaml::Map(entries), self.span.clone())
    }

    /// Converts a value that is not from a file. All its parts get the same position.
    pub fn from_json(value: &Json, span: &Span) -> Self {
        let value = match value {
            Json::Null => Yaml::Null,
            Json::Bool(value) => Yaml::Bool(*value),
            Json::Number(number) => match number.as_i64() {
                Some(number) => Yaml::Int(number),
                None => Yaml::Float(number.as_f64().unwrap_or_default()),
            },
            Json::String(text) => Yaml::Unsafe(text.clone()),
            Json::Array(items) => {
                Yaml::Seq(items.iter().map(|item| Self::from_json(item, span)).collect())
            }
            Json::Object(entries) => Yaml::Map(
                entries
                    .iter()
                    .map(|(key, value)| {
                        let key = Self::new(Yaml::Str(key.clone()), span.clone());
                        (key, Self::from_json(value, span))
                    })
                    .collect(),
            ),
        };
        Self { value, span: span.clone() }
    }

    /// Marks all strings in the value as unsafe, so that they are never rendered.
    pub fn untemplated(self) -> Self {
        let value = match self.value {
            Yaml::Str(text) => Yaml::Unsafe(text),
            Yaml::Seq(items) => Yaml::Seq(items.into_iter().map(Self::untemplated).collect()),
            Yaml::Map(entries) => Yaml::Map(
                entries.into_iter().map(|(key, value)| (key, value.untemplated())).collect(),
            ),
            other => other,
        };
        Self { value, span: self.span }
    }

    /// Converts the value to JSON without rendering templates or decrypting vault values.
    pub fn to_json(&self) -> Json {
        match &self.value {
            Yaml::Null => Json::Null,
            Yaml::Bool(value) => Json::Bool(*value),
            Yaml::Int(value) => (*value).into(),
            Yaml::Float(value) => float_to_json(*value),
            Yaml::Str(text) | Yaml::Unsafe(text) => Json::String(text.clone()),
            Yaml::Vault(_) => Json::String("<vault>".to_owned()),
            Yaml::Seq(items) => items.iter().map(Self::to_json).collect(),
            Yaml::Map(entries) => entries
                .iter()
                .map(|(key, value)| {
                    let key = match key.to_json() {
                        Json::String(text) => text,
                        other => other.to_string(),
                    };
                    (key, value.to_json())
                })
                .collect::<serde_json::Map<_, _>>()
                .into(),
        }
    }

    /// Returns the type of the value for messages, in the terms of YAML.
    pub fn kind(&self) -> &'static str {
        match &self.value {
            Yaml::Null => "nothing",
            Yaml::Bool(_) => "a boolean",
            Yaml::Int(_) | Yaml::Float(_) => "a number",
            Yaml::Str(_) | Yaml::Unsafe(_) => "a string",
            Yaml::Vault(_) => "a vault value",
            Yaml::Seq(_) => "a list",
            Yaml::Map(_) => "a mapping",
        }
    }
}
