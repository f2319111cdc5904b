//! Hints for common mistakes in YAML files.

use super::{Error, Node, Span, Yaml, surrogates};

const TEMPLATE: &str = "put quotes around a value that starts with {{: \"{{ … }}\"";

/// Returns the error for a key that is not a scalar. An unquoted `{{ x }}` is read as a mapping
/// that starts at `start` and has another mapping as its key.
pub(super) fn unhashable_key(key: &Node, start: &Span) -> Error {
    let message = "found unhashable key: the key of a mapping must be a scalar";
    match &key.value {
        Yaml::Map(_) => start.error(message).with_help(TEMPLATE),
        _ => key.span.error(message).with_help("put quotes around a value that starts with ["),
    }
}

/// Returns the name of a character that looks like a space but is not one in YAML.
fn odd_space(c: char) -> Option<&'static str> {
    Some(match c {
        '\u{a0}' => "U+00A0 no-break space",
        '\u{202f}' => "U+202F narrow no-break space",
        '\u{3000}' => "U+3000 ideographic space",
        '\u{200b}' => "U+200B zero width space",
        '\u{feff}' => "U+FEFF byte-order mark",
        c if c.is_whitespace() && !c.is_ascii() => "special space",
        _ => return None,
    })
}

fn not_a_space(name: &str) -> String {
    format!("replace the {name} with an ordinary space")
}

/// Rejects a key that starts with a character that only looks like indentation.
pub(super) fn check_indentation(key: &Node) -> Result<(), Error> {
    let first = key.as_str().and_then(|text| text.chars().next());
    match first.and_then(odd_space).filter(|_| is_plain(key)) {
        None => Ok(()),
        Some(name) => {
            let error = key.span.error(format!("cannot read the indentation of this line: {name}"));
            Err(error.with_help(not_a_space(name)))
        }
    }
}

/// Returns whether the key is unquoted in its file.
fn is_plain(key: &Node) -> bool {
    let line = key.span.file.line(key.span.line).unwrap_or_default();
    line.chars().nth(key.span.column - 1).is_some_and(|c| odd_space(c).is_some())
}

/// Returns a hint for an error in a line that contains such a character instead of a space.
pub(super) fn for_line(line: &str) -> Option<String> {
    odd_space_in(line).map(|(_, name)| not_a_space(name))
}

/// Finds such a character in the indentation of a line or after the colon of its key. Returns its
/// column and name.
fn odd_space_in(line: &str) -> Option<(usize, &'static str)> {
    let indented = line.trim_start_matches([' ', '-']);
    let key = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '.' | '"' | '\'');
    let value = indented.trim_start_matches(key).strip_prefix(':').unwrap_or_default();
    [indented, value].into_iter().find_map(|rest| {
        let name = odd_space(rest.chars().next()?)?;
        Some((line.chars().count() - rest.chars().count() + 1, name))
    })
}

/// Creates a syntax error with the position and hint of the most likely mistake.
pub(super) fn explain(info: &str, span: Span) -> Error {
    let error = |span: Span| span.error(format!("Syntax Error while loading YAML: {info}"));
    if info.contains(surrogates::ERROR) {
        return error(span).with_help(
            "write both halves of the surrogate pair: an escape from \\ud800 to \\udfff is only one",
        );
    }
    // The parser may only notice an error on the next line.
    let file = span.file.clone();
    let last = span.line + usize::from(info.contains("tab"));
    let lines: Vec<(usize, &str)> = file
        .lines()
        .enumerate()
        .take(last)
        .filter(|(_, line)| !line.trim().is_empty() && !line.trim_start().starts_with('#'))
        .collect();
    for (index, line) in lines.iter().rev().take(2) {
        if let Some((column, name)) = odd_space_in(line) {
            let place = Span { file: file.clone(), line: index + 1, column };
            return error(place).with_help(not_a_space(name));
        }
        let bracket = || unclosed_bracket(line).filter(|_| info.contains("illegal placement"));
        if let Some((column, help)) = slip(line).or_else(bracket) {
            return error(Span { file: file.clone(), line: index + 1, column }).with_help(help);
        }
    }
    if let [.., (_, previous), (last, line)] = lines.as_slice()
        && last + 1 == span.line
        && let Some((column, help)) = indentation(previous, line)
    {
        return error(Span { file: file.clone(), line: last + 1, column }).with_help(help);
    }
    error(span)
}

/// Finds a common mistake in a line. Returns its column and a hint.
fn slip(line: &str) -> Option<(usize, &'static str)> {
    let blanks = line.chars().take_while(|c| c.is_whitespace()).count();
    if let Some(tab) = line.chars().take(blanks).position(|c| c == '\t') {
        return Some((tab + 1, "indent this line with spaces instead of a tab"));
    }
    let content = line.get(blanks..)?;
    let content = content.strip_prefix("- ").unwrap_or(content);
    let (key, value) = match content.split_once(": ") {
        Some((key, value)) => (key, value.trim_start()),
        None => ("", content),
    };
    let column = line.chars().count() - value.chars().count() + 1;
    if key.contains(['"', '\'', '{']) {
        return None;
    }
    match value.chars().next()? {
        '{' if value.starts_with("{{") => Some((column, TEMPLATE)),
        quote @ ('"' | '\'') if !closes(value, quote) => Some((
            column,
            "put quotes around the whole value: it starts with a quote but does not end with it",
        )),
        '[' | '{' if goes_on_behind_bracket(value) => {
            Some((column, "put quotes around a value that starts with a bracket"))
        }
        '%' | '@' | '`' => Some((column, "put quotes around a value that starts with %, @ or `")),
        '*' if !key.is_empty() => Some((column, "put quotes around a value that starts with *")),
        c if !key.is_empty() && !matches!(c, '"' | '\'' | '{' | '[' | '|' | '>' | '#' | '&') => {
            value
                .find(": ")
                .or_else(|| value.ends_with(':').then(|| value.len() - 1))
                .map(|_| (column, "put quotes around a value that contains ': '"))
        }
        c if key.is_empty() && !matches!(c, '-' | '[' | '{') => missing_space(value, column),
        _ => None,
    }
}

/// Returns whether text follows the closing bracket, as in `[a] b`.
fn goes_on_behind_bracket(value: &str) -> bool {
    let flat = value.matches(['[', '{']).count() == 1 && !value.contains(['"', '\'']);
    let behind = value.split_once([']', '}']).map(|(_, behind)| behind.trim_start());
    flat && behind
        .is_some_and(|behind| behind.starts_with(|c: char| c.is_alphanumeric() || c == '/'))
}

/// Finds a bracket that starts a value and is not closed on the same line.
fn unclosed_bracket(line: &str) -> Option<(usize, &'static str)> {
    let (key, value) = line.split_once(": ")?;
    let count = |brackets: [char; 2]| value.matches(brackets).count();
    let open = value.trim_start().starts_with(['[', '{']) && count(['[', '{']) > count([']', '}']);
    open.then(|| (key.chars().count() + 3, "close this bracket"))
}

/// Returns whether the opening quote is closed at the end of the value. A comment can follow.
fn closes(value: &str, quote: char) -> bool {
    let mut rest = value.chars().skip(1).peekable();
    while let Some(c) = rest.next() {
        match c {
            '\\' if quote == '"' => {
                rest.next();
            }
            c if c == quote && quote == '\'' && rest.peek() == Some(&'\'') => {
                rest.next();
            }
            c if c == quote => {
                let after: String = rest.collect();
                return after.trim().is_empty()
                    || after.trim_start().starts_with(['#', ',', '}', ']', ':']);
            }
            _ => {}
        }
    }
    // The string may continue on the next line.
    true
}

/// Finds a colon without a space after it, as in `key:value`.
fn missing_space(content: &str, column: usize) -> Option<(usize, &'static str)> {
    let (key, value) = content.split_once(':')?;
    let word =
        !key.is_empty() && key.chars().all(|c| c.is_alphanumeric() || matches!(c, '_' | '-' | '.'));
    (word && !value.is_empty() && !value.starts_with("//"))
        .then(|| (column + key.chars().count(), "add a space after the colon"))
}

/// Finds a line whose indentation does not match the previous one.
fn indentation(previous: &str, line: &str) -> Option<(usize, &'static str)> {
    let depth = |line: &str| line.chars().take_while(|c| *c == ' ').count();
    let (above, here) = (depth(previous), depth(line));
    let item = |line: &str| line.trim_start().starts_with("- ");
    let own = if item(previous) { above + 2 } else { above };
    let opens = previous.trim_end().ends_with([':', '|', '>', '-']);
    if here > above && here != own && !opens {
        Some((here + 1, "indent this line like the one above"))
    } else if here < own {
        Some((here + 1, "indent this line like one of those above"))
    } else {
        None
    }
}
