//! Conversion of JSON to [`Node`]s, with the syntax of Python's json module.

use std::path::Path;
use std::sync::Arc;

use jiter::{Jiter, Peek};

use super::compose::{Entries, MAX_DEPTH};
use super::{Error, Node, SourceFile, Span, Yaml};

/// Parses JSON. Returns `None` if the text is not JSON.
pub(super) fn read(
    text: &str,
    path: &Path,
    warnings: &mut Vec<Error>,
) -> Result<Option<Node>, Error> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    if !text.trim_start().starts_with(['{', '[']) {
        return Ok(None);
    }
    let file = SourceFile::new(path, text);
    let jiter = Jiter::new(text.as_bytes()).with_allow_inf_nan();
    let cursor = Cursor { byte: 0, line: 1, column: 1 };
    let mut reader = Reader { text, jiter, file, cursor, duplicates: Vec::new() };
    let Some(node) = reader.document() else {
        return Ok(None);
    };
    for key in reader.duplicates {
        super::duplicates::found(&key, warnings)?;
    }
    Ok(Some(node))
}

struct Reader<'a> {
    text: &'a str,
    jiter: Jiter<'a>,
    file: Arc<SourceFile>,
    cursor: Cursor,
    /// Keys that their mapping already contains.
    duplicates: Vec<Node>,
}

/// Line and column of a byte. They are counted from the previous position, because the text may be
/// a single long line.
struct Cursor {
    byte: usize,
    line: usize,
    column: usize,
}

impl Reader<'_> {
    fn document(&mut self) -> Option<Node> {
        let first = self.jiter.peek().ok()?;
        let node = self.value(first, 0)?;
        self.jiter.finish().ok()?;
        Some(node)
    }

    fn span(&mut self, byte: usize) -> Span {
        let cursor = &mut self.cursor;
        for c in self.text.get(cursor.byte..byte).unwrap_or_default().chars() {
            match c {
                '\n' => (cursor.line, cursor.column) = (cursor.line + 1, 1),
                _ => cursor.column += 1,
            }
        }
        cursor.byte = cursor.byte.max(byte);
        Span { file: self.file.clone(), line: cursor.line, column: cursor.column }
    }

    /// Reads the value that starts at the current position.
    fn value(&mut self, first: Peek, depth: usize) -> Option<Node> {
        if depth > MAX_DEPTH {
            return None;
        }
        let span = self.span(self.jiter.current_index());
        let value = match first {
            Peek::Null => {
                self.jiter.known_null().ok()?;
                Yaml::Null
            }
            Peek::True | Peek::False => Yaml::Bool(self.jiter.known_bool(first).ok()?),
            Peek::String => Yaml::Str(self.jiter.known_str().ok()?.to_owned()),
            Peek::Array => {
                let mut items = Vec::new();
                let mut next = self.jiter.known_array().ok()?;
                while let Some(first) = next {
                    items.push(self.value(first, depth + 1)?);
                    next = self.jiter.array_step().ok()?;
                }
                Yaml::Seq(items)
            }
            Peek::Object => Yaml::Map(self.entries(depth)?),
            _ => number(str::from_utf8(self.jiter.known_number_bytes(first).ok()?).ok()?)?,
        };
        Some(Node::new(value, span))
    }

    fn entries(&mut self, depth: usize) -> Option<Vec<(Node, Node)>> {
        let mut entries = Entries::default();
        let mut from = self.jiter.current_index();
        let mut next = self.jiter.known_object().ok()?.map(str::to_owned);
        while let Some(key) = next {
            // Between two entries, the first quote is that of the key.
            let start = from + self.text.get(from..)?.find('"')?;
            let key = Node::new(Yaml::Str(key), self.span(start));
            let first = self.jiter.peek().ok()?;
            let value = self.value(first, depth + 1)?;
            if entries.insert(key.clone(), value).is_some() {
                self.duplicates.push(key);
            }
            from = self.jiter.current_index();
            next = self.jiter.next_key().ok()?.map(str::to_owned);
        }
        Some(entries.into_list())
    }
}

/// Parses a number. An integer that does not fit into 64 bits becomes a string, as in YAML.
fn number(written: &str) -> Option<Yaml> {
    if let Ok(number) = written.parse() {
        return Some(Yaml::Int(number));
    }
    match written.trim_start_matches('-').chars().all(|c| c.is_ascii_digit()) {
        true => Some(Yaml::Str(written.to_owned())),
        false => written.parse().ok().map(Yaml::Float),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Option<Node> {
        read(text, Path::new("x.json"), &mut Vec::new()).expect("no error")
    }

    #[test]
    fn json_values_are_parsed_like_in_python() {
        let node = parse(
            "{\"a\": [NaN, -Infinity, 1e3, 7, true, null], \"b\": \"\\ud83d\\ude00\\/\", \"é\": {}}\n",
        )
        .expect("JSON");
        let items = node.get("a").and_then(Node::as_seq).expect("a list");
        assert!(matches!(items[0].value, Yaml::Float(number) if number.is_nan()));
        let rest: Vec<&Yaml> = items.iter().skip(1).map(|item| &item.value).collect();
        let wanted = [
            Yaml::Float(f64::NEG_INFINITY),
            Yaml::Float(1000.0),
            Yaml::Int(7),
            Yaml::Bool(true),
            Yaml::Null,
        ];
        assert_eq!(rest, wanted.iter().collect::<Vec<_>>());
        assert_eq!(node.get("b").and_then(Node::as_str), Some("😀/"));
    }

    #[test]
    fn keys_and_values_have_their_position() {
        let node = parse("{\"é\": 1,\n  \"b\": [\"x\", 2]}").expect("JSON");
        let position = |node: &Node| (node.span.line, node.span.column);
        let entries = node.as_map().expect("a mapping");
        assert_eq!((position(&entries[0].0), position(&entries[0].1)), ((1, 2), (1, 7)));
        assert_eq!((position(&entries[1].0), position(&entries[1].1)), ((2, 3), (2, 8)));
        assert_eq!(position(&entries[1].1.as_seq().expect("a list")[1]), (2, 14));
    }

    #[test]
    fn yaml_is_rejected_by_the_json_parser() {
        for text in
            ["a: 1", "{a: 1}", "[1,]", "{\"a\": 0644}", "{\"a\": 1} # c", "{\"a\": \"\\ud83d\"}"]
        {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}
