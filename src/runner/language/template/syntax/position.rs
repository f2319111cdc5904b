//! Positions in the user's file for offsets in a template.

use std::ops::Range;

use super::scan::{Delimiters, Kind, scan};
use super::tokens::{TokenKind, tokenize};
use crate::source::Span;

/// Returns the position of byte `offset` in `text`, the scalar that starts at `span`. Scalars can
/// be quoted, folded or indented. If the text cannot be found in the file, returns the position of
/// the scalar.
pub(crate) fn locate(span: &Span, text: &str, offset: usize) -> Span {
    find(span, text, offset).unwrap_or_else(|| span.clone())
}

fn find(span: &Span, text: &str, offset: usize) -> Option<Span> {
    let before = text.get(..offset)?;
    let line_start = before.rfind('\n').map_or(0, |at| at + 1);
    let line_end = text[offset..].find('\n').map_or(text.len(), |at| offset + at);
    let line = text.get(line_start..line_end)?;
    let within = offset - line_start;
    let first = span.line.saturating_sub(1);
    // A scalar can have more lines in the file than in its text, but never fewer.
    let skipped = before.matches('\n').count();
    let mut lines = span.file.lines().enumerate().skip(first + skipped);
    lines.find_map(|(number, source)| {
        let from = if number == first { byte_of_column(source, span.column) } else { 0 };
        let (start, within) = match source.get(from..)?.find(line.trim_end()) {
            Some(at) if !line.trim().is_empty() => (from + at, within),
            _ => folded(source, from, line, within)?,
        };
        let column = source.get(..start + within)?.chars().count() + 1;
        Some(Span { file: span.file.clone(), line: number + 1, column })
    })
}

/// Finds the tag in a folded or escaped scalar, whose lines differ from those in the file.
fn folded(source: &str, from: usize, line: &str, within: usize) -> Option<(usize, usize)> {
    let tail: String = line.get(within..)?.chars().take(24).collect();
    let tail = tail.split(['"', '\'', '\\']).next().filter(|tail| tail.len() > 2)?;
    Some((from + source.get(from..)?.find(tail.trim_end())?, 0))
}

fn byte_of_column(line: &str, column: usize) -> usize {
    line.char_indices().nth(column.saturating_sub(1)).map_or(line.len(), |(at, _)| at)
}

/// Returns the offset at which a variable or attribute is first used.
pub(crate) fn name_in_template(text: &str, delimiters: &Delimiters, name: &str) -> Option<usize> {
    scan(text, delimiters)
        .into_iter()
        .filter(|segment| matches!(segment.kind, Kind::Expression | Kind::Statement))
        .find_map(|segment| name_in_code(text, segment.inner, name))
}

/// Returns the offset of a name in code.
pub(crate) fn name_in_code(text: &str, code: Range<usize>, name: &str) -> Option<usize> {
    tokenize(&text[code.clone()])
        .into_iter()
        .map(|token| (token.kind, code.start + token.range.start..code.start + token.range.end))
        .find(|(kind, range)| match kind {
            TokenKind::Name => &text[range.clone()] == name,
            TokenKind::Text => text[range.clone()]
                .get(1..)
                .is_some_and(|t| t.strip_suffix(['\'', '"']) == Some(name)),
            _ => false,
        })
        .map(|(_, range)| range.start)
}
