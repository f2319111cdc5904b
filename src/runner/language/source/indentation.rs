//! Support for indentation that PyYAML accepts but the YAML parser rejects.
//!
//! The parser requires that the content of brackets and quotes is indented deeper than the key
//! before it. Whitespace at the start of such lines has no meaning, so lines that are not indented
//! enough are moved to the right, and positions in them are moved back. Surrogate pairs are also
//! joined here.

use std::borrow::Cow;
use std::collections::BTreeSet;

use saphyr_parser::{Parser, ScanError};

use super::surrogates;

/// Columns by which a line is moved. No key is indented deeper.
const SHIFT: usize = 256;
/// Maximum number of repairs in a file.
const MAX_REPAIRS: usize = 500;

/// Maximum number of bytes to parse in total, because each repair parses the text again.
const MAX_READ: usize = 64 << 20;

/// Text that the parser reads as PyYAML reads the original.
#[derive(Default)]
pub(super) struct Relaxed {
    pub text: String,
    moved: BTreeSet<usize>,
}

impl Relaxed {
    /// Returns the original column of a position in the modified text.
    pub(super) fn column(&self, line: usize, column: usize) -> usize {
        if self.moved.contains(&line) { column.saturating_sub(SHIFT) } else { column }
    }
}

/// Repairs the text. Returns `None` if nothing had to be changed.
pub(super) fn relax(text: &str) -> Option<Relaxed> {
    let mut text = Cow::Borrowed(text);
    let mut relaxed = Relaxed { text: text.clone().into_owned(), moved: BTreeSet::new() };
    let mut read = 0;
    for _ in 0..MAX_REPAIRS {
        read += relaxed.text.len();
        if read > MAX_READ {
            break;
        }
        let Some(error) = first_error(&relaxed.text) else {
            break;
        };
        let lines = match error.info() {
            "invalid indentation"
            | "invalid indentation in flow construct"
            // Only reported inside of quotes.
            | "tab cannot be used as indentation" => {
                vec![error.marker().line()]
            }
            "invalid indentation in quoted scalar" => quoted_lines(&relaxed.text, &error),
            info if info.contains(surrogates::ERROR) => {
                let (line, column) = (error.marker().line(), error.marker().col());
                let start = byte_at(&text, line, relaxed.column(line, column));
                let Some(joined) = surrogates::joined(&text, start) else { break };
                text = Cow::Owned(joined);
                relaxed.text = moved(&text, &relaxed.moved);
                continue;
            }
            _ => break,
        };
        let known = relaxed.moved.len();
        relaxed.moved.extend(lines);
        if relaxed.moved.len() == known {
            break;
        }
        relaxed.text = moved(&text, &relaxed.moved);
    }
    let changed = matches!(text, Cow::Owned(_)) || !relaxed.moved.is_empty();
    changed.then_some(relaxed)
}

/// Returns the byte offset of a position. Lines are counted from 1 and columns from 0.
fn byte_at(text: &str, line: usize, column: usize) -> usize {
    let mut lines = text.split_inclusive('\n');
    let before: usize = lines.by_ref().take(line.saturating_sub(1)).map(str::len).sum();
    let line = lines.next().unwrap_or_default();
    before + line.char_indices().nth(column).map_or(line.len(), |(at, _)| at)
}

fn first_error(text: &str) -> Option<ScanError> {
    Parser::new_from_str(text).find_map(Result::err)
}

/// Returns the lines of the quoted string that starts at the error, except the first.
fn quoted_lines(text: &str, error: &ScanError) -> Vec<usize> {
    let mut characters = text.chars().skip(error.marker().index());
    let Some(quote) = characters.next() else {
        return Vec::new();
    };
    let mut line = error.marker().line();
    let mut lines = Vec::new();
    let mut characters = characters.peekable();
    while let Some(c) = characters.next() {
        match c {
            '\n' => {
                line += 1;
                lines.push(line);
            }
            '\\' if quote == '"' => {
                characters.next_if(|c| *c != '\n');
            }
            // A doubled single quote is an escaped one.
            c if c == quote && !(quote == '\'' && characters.next_if_eq(&quote).is_some()) => break,
            _ => {}
        }
    }
    lines
}

fn moved(text: &str, lines: &BTreeSet<usize>) -> String {
    let mut result = String::with_capacity(text.len() + lines.len() * SHIFT);
    for (index, line) in text.split_inclusive('\n').enumerate() {
        if lines.contains(&(index + 1)) {
            result.extend(std::iter::repeat_n(' ', SHIFT));
        }
        result.push_str(line);
    }
    result
}
