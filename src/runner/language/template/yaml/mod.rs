//! YAML output in the format of PyYAML: block style, plain strings where possible, and folded long
//! lines.

mod analysis;
mod anchors;

use analysis::{Analysis, is_printable, is_timestamp};
use anchors::{Mark, Shared};
use minijinja::value::ValueKind;

pub use anchors::Ciphertext;

use super::{TemplateError, Value, python};
use crate::source::{Yaml, resolve_scalar};

/// Format of a document.
#[derive(Clone, Debug)]
pub struct Style {
    pub indent: usize,
    /// Writes lists and maps without nested ones on one line.
    pub flow_leaves: bool,
    /// Writes everything in flow style.
    pub flow_always: bool,
    pub sorted: bool,
    /// Column after which strings are folded.
    pub width: usize,
    pub explicit_start: bool,
    pub explicit_end: bool,
    /// Writes multi-line strings as `|-` blocks, which are easier to read.
    pub literal: bool,
    /// Writes a list or mapping that appears several times only once, with an anchor.
    pub anchors: bool,
}

impl Default for Style {
    fn default() -> Self {
        Self {
            indent: 2,
            flow_leaves: true,
            flow_always: false,
            sorted: true,
            width: 80,
            explicit_start: false,
            explicit_end: false,
            literal: false,
            anchors: false,
        }
    }
}

/// Formats a value as a YAML document.
pub fn dump(value: &Value, style: &Style) -> Result<String, TemplateError> {
    python::check_writable(value)?;
    let shared = if style.anchors { Shared::new(value, style.sorted)? } else { Shared::default() };
    let mut emitter = Emitter { style, shared, out: String::new(), column: 0 };
    let top = NodeContext { indent: None, in_list: false, flow: style.flow_always, key: false };
    if style.explicit_start {
        let alone = emitter.begins_on_new_line(value, top)? && !emitter.shared.is_marked(value);
        emitter.write(if alone { "---\n" } else { "--- " });
    }
    emitter.node(value, top)?;
    let mut out = emitter.out;
    if !out.ends_with('\n') {
        out.push('\n');
    }
    if style.explicit_end {
        out.push_str("...\n");
    }
    Ok(out)
}

/// Returns the keys and values of a map. Like Python, keeps the order of keys that cannot be
/// compared.
fn entries(value: &Value, sorted: bool) -> Result<Vec<(Value, Value)>, TemplateError> {
    let entries = python::entries(value)?;
    let mut in_order = entries.clone();
    match sorted && python::sort_by_key(&mut in_order, false).is_ok() {
        true => Ok(in_order),
        false => Ok(entries),
    }
}

struct Emitter<'a> {
    style: &'a Style,
    shared: Shared,
    out: String,
    column: usize,
}

/// Context of a node in the output.
#[derive(Clone, Copy)]
struct NodeContext {
    /// Indentation of the surrounding block. `None` at the top level.
    indent: Option<usize>,
    /// Set directly after a `- `.
    in_list: bool,
    flow: bool,
    key: bool,
}

impl Emitter<'_> {
    fn write(&mut self, text: &str) {
        self.out.push_str(text);
        match text.rfind('\n') {
            Some(at) => self.column = text[at + 1..].chars().count(),
            None => self.column += text.chars().count(),
        }
    }

    fn line(&mut self, indent: usize) {
        self.write("\n");
        self.write(&" ".repeat(indent));
    }

    fn node(&mut self, value: &Value, context: NodeContext) -> Result<(), TemplateError> {
        match self.shared.mark(value) {
            None => self.content(value, context),
            Some(Mark::Alias(name)) => {
                self.write(&format!("*{name}"));
                Ok(())
            }
            Some(Mark::Anchor(name)) => {
                self.write(&format!("&{name}"));
                if !self.begins_on_new_line(value, context)? {
                    self.write(" ");
                }
                // After the anchor, a list or map starts on a new line.
                self.content(value, NodeContext { in_list: false, ..context })
            }
        }
    }

    fn content(&mut self, value: &Value, context: NodeContext) -> Result<(), TemplateError> {
        match value.kind() {
            ValueKind::Undefined => Err(TemplateError::undefined("the value is undefined")),
            ValueKind::Map => self.map(value, context),
            ValueKind::Seq | ValueKind::Iterable => self.list(value, context),
            ValueKind::String => {
                self.text(value.as_str().unwrap_or_default(), context);
                Ok(())
            }
            _ => {
                match value.downcast_object_ref::<Ciphertext>() {
                    Some(ciphertext) => self.ciphertext(ciphertext, context),
                    None => self.write(&scalar(value)),
                }
                Ok(())
            }
        }
    }

    /// Writes `!vault |` and the lines of the ciphertext.
    fn ciphertext(&mut self, Ciphertext(text): &Ciphertext, context: NodeContext) {
        self.write(if text.ends_with('\n') { "!vault |" } else { "!vault |-" });
        let indent = context.indent.map_or(0, |indent| indent + self.style.indent);
        for line in text.lines() {
            self.line(indent);
            self.write(line);
        }
    }

    /// Returns whether a list or map is written in flow style.
    fn in_brackets(&self, items: &[&Value], context: NodeContext) -> bool {
        let leaf = |value: &&Value| {
            !matches!(value.kind(), ValueKind::Map | ValueKind::Seq | ValueKind::Iterable)
        };
        context.flow || items.is_empty() || (self.style.flow_leaves && items.iter().all(leaf))
    }

    fn map(&mut self, value: &Value, context: NodeContext) -> Result<(), TemplateError> {
        let entries = entries(value, self.style.sorted)?;
        let items: Vec<&Value> = entries.iter().map(|(_, item)| item).collect();
        if self.in_brackets(&items, context) {
            return self.flow_map(&entries, context);
        }
        let indent = context.indent.map_or(0, |indent| indent + self.style.indent);
        for (index, (key, item)) in entries.iter().enumerate() {
            if index > 0 || (context.indent.is_some() && !context.in_list) {
                self.line(indent);
            }
            self.node(
                key,
                NodeContext { indent: Some(indent), in_list: false, flow: true, key: true },
            )?;
            self.write(":");
            let below =
                NodeContext { indent: Some(indent), in_list: false, flow: false, key: false };
            if self.shared.is_marked(item) || !self.begins_on_new_line(item, below)? {
                self.write(" ");
            }
            self.node(item, below)?;
        }
        Ok(())
    }

    fn begins_on_new_line(
        &self,
        value: &Value,
        context: NodeContext,
    ) -> Result<bool, TemplateError> {
        let children: Vec<Value> = match value.kind() {
            ValueKind::Map => python::entries(value)?.into_iter().map(|(_, item)| item).collect(),
            ValueKind::Seq | ValueKind::Iterable => python::items(value)?,
            _ => return Ok(false),
        };
        Ok(!self.in_brackets(&children.iter().collect::<Vec<_>>(), context))
    }

    fn flow_map(
        &mut self,
        entries: &[(Value, Value)],
        context: NodeContext,
    ) -> Result<(), TemplateError> {
        let inside = self.in_flow(context);
        self.write("{");
        for (index, (key, item)) in entries.iter().enumerate() {
            self.flow_separator(index, inside);
            self.node(key, NodeContext { key: true, ..inside })?;
            self.write(": ");
            self.node(item, inside)?;
        }
        self.write("}");
        Ok(())
    }

    /// Returns the context inside of brackets, where lines are indented one level deeper.
    fn in_flow(&self, context: NodeContext) -> NodeContext {
        let indent = context.indent.map_or(self.style.indent, |indent| indent + self.style.indent);
        NodeContext { indent: Some(indent), in_list: false, flow: true, key: false }
    }

    /// Writes a comma before all items but the first, and starts a new line if the current one is
    /// full.
    fn flow_separator(&mut self, index: usize, inside: NodeContext) {
        if index > 0 {
            self.write(",");
        }
        if self.column > self.style.width {
            self.line(inside.indent.unwrap_or_default());
        } else if index > 0 {
            self.write(" ");
        }
    }

    fn list(&mut self, value: &Value, context: NodeContext) -> Result<(), TemplateError> {
        let items = python::items(value)?;
        if self.in_brackets(&items.iter().collect::<Vec<_>>(), context) {
            let inside = self.in_flow(context);
            self.write("[");
            for (index, item) in items.iter().enumerate() {
                self.flow_separator(index, inside);
                self.node(item, inside)?;
            }
            self.write("]");
            return Ok(());
        }
        // A list in a map has the indentation of the map.
        let indent = match context.indent {
            None => 0,
            Some(indent) if context.in_list => indent + self.style.indent,
            Some(indent) => indent,
        };
        for (index, item) in items.iter().enumerate() {
            if index > 0 || (context.indent.is_some() && !context.in_list) {
                self.line(indent);
            }
            self.write("-");
            let below =
                NodeContext { indent: Some(indent), in_list: true, flow: false, key: false };
            let block = self.begins_on_new_line(item, below)? && !self.shared.is_marked(item);
            let pad = if block { self.style.indent.max(2) - 1 } else { 1 };
            self.write(&" ".repeat(pad));
            self.node(item, below)?;
        }
        Ok(())
    }

    fn text(&mut self, text: &str, context: NodeContext) {
        let analysis = Analysis::new(text);
        let plain = !matches!(resolve_scalar(text), Yaml::Str(_))
            || is_timestamp(text)
            || text == "="
            || text == "<<";
        let multi_line = text.contains('\n');
        let plain_allowed =
            if context.flow { analysis.plain_in_flow } else { analysis.plain_in_block };
        let indent = context.indent.map_or(self.style.indent, |indent| indent + self.style.indent);
        if self.style.literal && multi_line && !context.flow && !context.key {
            self.literal(text, indent);
        } else if !plain && plain_allowed {
            self.plain(text, indent, context);
        } else if analysis.single_quoted && !(context.key && multi_line) {
            self.single_quoted(text, indent, context);
        } else {
            self.double_quoted(text, indent, context);
        }
    }

    /// Writes a string line by line, without trailing spaces.
    fn literal(&mut self, text: &str, indent: usize) {
        let text = text.trim_end();
        let indent = indent.max(self.style.indent);
        self.write("|");
        if text.starts_with([' ', '\n']) {
            self.write(&self.style.indent.to_string());
        }
        self.write("-");
        for line in text.lines().map(str::trim_end) {
            if line.is_empty() {
                self.write("\n");
            } else {
                self.line(indent);
                self.write(line);
            }
        }
    }

    /// Writes a plain string, which can be folded at spaces.
    fn plain(&mut self, text: &str, indent: usize, context: NodeContext) {
        let mut words = text.split(' ').peekable();
        let mut first = true;
        let mut spaces = 0;
        while let Some(word) = words.next() {
            if !first {
                spaces += 1;
            }
            if word.is_empty() && words.peek().is_some() {
                first = false;
                continue;
            }
            if spaces == 1 && !context.key && self.column > self.style.width {
                self.line(indent);
            } else {
                self.write(&" ".repeat(spaces));
            }
            self.write(word);
            spaces = 0;
            first = false;
        }
    }

    fn single_quoted(&mut self, text: &str, indent: usize, context: NodeContext) {
        self.write("'");
        let characters: Vec<char> = text.chars().collect();
        let mut index = 0;
        while let Some(character) = characters.get(index).copied() {
            let run = characters.iter().skip(index).take_while(|c| **c == character).count();
            match character {
                ' ' => {
                    let inside = index > 0 && index + run < characters.len();
                    if run == 1 && inside && !context.key && self.column > self.style.width {
                        self.line(indent);
                    } else {
                        self.write(&" ".repeat(run));
                    }
                    index += run;
                }
                '\n' => {
                    self.out.push('\n');
                    self.out.push_str(&"\n".repeat(run));
                    self.column = 0;
                    self.write(&" ".repeat(indent));
                    index += run;
                }
                '\'' => {
                    self.write("''");
                    index += 1;
                }
                other => {
                    self.write(other.encode_utf8(&mut [0; 4]));
                    index += 1;
                }
            }
        }
        self.write("'");
    }

    fn double_quoted(&mut self, text: &str, indent: usize, context: NodeContext) {
        self.write("\"");
        let characters: Vec<char> = text.chars().collect();
        let is_space = |index: usize| characters.get(index) == Some(&' ');
        for (index, character) in characters.iter().enumerate() {
            let escaped = match character {
                '"' => Some("\\\"".to_owned()),
                '\\' => Some("\\\\".to_owned()),
                '\0' => Some("\\0".to_owned()),
                '\u{7}' => Some("\\a".to_owned()),
                '\u{8}' => Some("\\b".to_owned()),
                '\t' => Some("\\t".to_owned()),
                '\n' => Some("\\n".to_owned()),
                '\u{b}' => Some("\\v".to_owned()),
                '\u{c}' => Some("\\f".to_owned()),
                '\r' => Some("\\r".to_owned()),
                '\u{1b}' => Some("\\e".to_owned()),
                '\u{85}' => Some("\\N".to_owned()),
                '\u{2028}' => Some("\\L".to_owned()),
                '\u{2029}' => Some("\\P".to_owned()),
                '\u{feff}' => Some("\\uFEFF".to_owned()),
                c if is_printable(*c) => None,
                c => Some(match *c as u32 {
                    code if code <= 0xff => format!("\\x{code:02X}"),
                    code if code <= 0xffff => format!("\\u{code:04X}"),
                    code => format!("\\U{code:08X}"),
                }),
            };
            let inside = index > 0 && index + 1 < characters.len() && !is_space(index - 1);
            if is_space(index) && inside && !context.key && self.column > self.style.width {
                // The line ending stands for the space. A backslash preserves a second space.
                self.line(indent);
                self.write(if is_space(index + 1) { "\\" } else { "" });
                continue;
            }
            match escaped {
                Some(escaped) => self.write(&escaped),
                None => self.write(character.encode_utf8(&mut [0; 4])),
            }
        }
        self.write("\"");
    }
}

/// Formats numbers, booleans and null like PyYAML.
fn scalar(value: &Value) -> String {
    match value.kind() {
        ValueKind::None => "null".to_owned(),
        ValueKind::Bool => value.is_true().to_string(),
        ValueKind::Number if !value.is_integer() => {
            let text = python::text(value);
            match text.as_str() {
                "nan" => ".nan".to_owned(),
                "inf" => ".inf".to_owned(),
                "-inf" => "-.inf".to_owned(),
                // YAML 1.1 would read `1e+20` as a string.
                _ if text.contains('e') && !text.contains('.') => text.replacen('e', ".0e", 1),
                _ => text,
            }
        }
        _ => python::text(value),
    }
}
