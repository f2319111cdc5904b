//! Comparisons with Python's order.

use super::ORDERED;
use super::writer::Writer;

/// A comparison `a < b` that is being written. Python cannot compare strings with numbers, but
/// minijinja can, so a filter does the comparison.
#[derive(Default)]
pub(super) struct Comparison {
    /// Offset of the left side in the output.
    start: usize,
    /// The operator, and the offset of the right side.
    operator: Option<(&'static str, usize)>,
    /// Set for chained comparisons and those without an order. minijinja evaluates these itself.
    pub chained: bool,
}

impl Comparison {
    /// Starts the next comparison at this offset.
    pub(super) fn from(start: usize) -> Self {
        Self { start, ..Self::default() }
    }

    pub(super) fn order(&mut self, writer: &mut Writer<'_>, out: &mut String) {
        let operator = ["<=", ">=", "<", ">"].into_iter().find(|name| writer.word(0) == Some(name));
        self.chained |= self.operator.is_some();
        writer.copy(out);
        self.operator = operator.map(|operator| (operator, out.len()));
    }

    /// Wraps both sides in the filter after the right one has been written.
    pub(super) fn end(&self, out: &mut String) {
        let Some((operator, right)) = self.operator.filter(|_| !self.chained) else { return };
        let right = out.split_off(right);
        let left = out.split_off(self.start);
        let left = left.strip_suffix(operator).unwrap_or(&left);
        let bare = left.trim_start();
        let gap = &left[..left.len() - bare.len()];
        let bare = bare.trim_end_matches(' ');
        out.push_str(&format!("{gap}(({bare})|{ORDERED}('{operator}',{right}))"));
    }
}
