//! Comparisons with Python's order, and the operator `in`.

use std::ops::Range;

use super::writer::Writer;
use super::{MEMBER, ORDERED};

/// A comparison such as `a < b` or `a in b` that is being written. Python cannot compare strings with numbers, but
/// minijinja can, so a filter does the comparison.
#[derive(Default)]
pub(super) struct Comparison {
    /// Offset of the left side in the output.
    start: usize,
    /// The first word of the operator, and the operator's place in the output.
    operator: Option<(&'static str, Range<usize>)>,
    /// Set for chained comparisons and for equality. minijinja evaluates these itself.
    pub chained: bool,
}

impl Comparison {
    /// Starts the next comparison at this offset.
    pub(super) fn from(start: usize) -> Self {
        Self { start, ..Self::default() }
    }

    /// Writes the operator.
    pub(super) fn operator(&mut self, writer: &mut Writer<'_>, out: &mut String) {
        let words = ["<=", ">=", "<", ">", "in", "not"];
        let word = words.into_iter().find(|word| writer.word(0) == Some(word));
        self.chained |= self.operator.is_some();

        writer.copy(out);
        let start = out.len() - word.map_or(0, str::len);
        if word == Some("not") {
            writer.copy(out);
        }
        self.operator = word.map(|word| (word, start..out.len()));
    }

    /// Wraps both sides in the filter or test after the right one has been written.
    pub(super) fn end(&self, out: &mut String) {
        let Some((word, place)) = self.operator.as_ref().filter(|_| !self.chained) else { return };
        let (left, right) = (&out[self.start..place.start], &out[place.end..]);
        let bare = left.trim_start();
        let gap = &left[..left.len() - bare.len()];
        let bare = bare.trim_end_matches(' ');

        // A literal list is short, a string is the only item that another one can have, and minijinja reports a missing side.
        let is_literal = |side: &str| side.starts_with(['\'', '"']);
        let is_plain = bare.is_empty()
            || right.trim_start().chars().next().is_none_or(|first| first == '[')
            || is_literal(bare) && is_literal(right.trim_start());
        let lines = "\n".repeat(out[place.clone()].matches('\n').count());
        let rewritten = match *word {
            "in" | "not" if is_plain => return,
            "in" => format!("{gap}(({bare}) is {MEMBER}({right}))"),
            "not" => format!("{gap}(({bare}) is not {MEMBER}({lines}{right}))"),
            _ => format!("{gap}(({bare})|{ORDERED}('{word}',{right}))"),
        };
        out.replace_range(self.start.., &rewritten);
    }
}
