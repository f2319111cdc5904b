//! Lines of a journal that are not records.

use std::fmt;
use std::path::PathBuf;

use kup_host::limits::MAX_DATA;

/// Maximum size of a record in bytes. It can have a result twice: also as a variable.
pub(super) const MAX_RECORD: u64 = 2 * MAX_DATA as u64;
/// Number of lines that are listed.
const LISTED: usize = 10;

/// Lines of a journal that cannot be read.
#[derive(Clone, Debug)]
pub struct Damage {
    journal: PathBuf,
    /// Numbers of the first ones, from 1.
    lines: Vec<u64>,
    count: usize,
    has_long_line: bool,
}

impl Damage {
    pub(super) fn new(journal: PathBuf) -> Self {
        Self { journal, lines: Vec::new(), count: 0, has_long_line: false }
    }

    pub(super) fn add(&mut self, line: u64, is_too_long: bool) {
        self.lines.extend((self.count < LISTED).then_some(line));
        self.count += 1;
        self.has_long_line |= is_too_long;
    }

    pub(super) fn found(self) -> Option<Self> {
        (self.count > 0).then_some(self)
    }
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines: Vec<_> = self.lines.iter().map(u64::to_string).collect();
        let noun = if self.count == 1 { "line" } else { "lines" };
        write!(f, "cannot read {noun} {}", lines.join(", "))?;
        if self.count > LISTED {
            write!(f, " and {} more", self.count - LISTED)?;
        }
        write!(f, " of {}: the journal is damaged", self.journal.display())?;
        if self.has_long_line {
            write!(f, ", and a line exceeds the limit of {} MiB", MAX_RECORD >> 20)?;
        }
        Ok(())
    }
}
