//! The kernel's tables of mounted file systems and of swap.

use std::fs;

pub(crate) const PATH: &str = "/proc/self/mountinfo";

/// A line of the table.
pub(crate) struct Mount<'a> {
    /// `MAJOR:MINOR`
    pub device: &'a str,
    /// Directory of the file system that is mounted, which is not its root in a bind mount.
    pub root: &'a str,
    pub target: &'a str,
    pub kind: &'a str,
    pub source: &'a str,
}

impl<'a> Mount<'a> {
    pub(crate) fn parse(line: &'a str) -> Option<Self> {
        let (first, last) = line.split_once(" - ")?;
        let (mut first, mut last) = (first.split(' ').skip(2), last.split(' '));
        Some(Self {
            device: first.next()?,
            root: first.next()?,
            target: first.next()?,
            kind: last.next()?,
            source: last.next()?,
        })
    }
}

/// Returns the active swap devices and files, from the first column of `/proc/swaps`.
pub(crate) fn swap() -> Vec<String> {
    swaps(&fs::read_to_string("/proc/swaps").unwrap_or_default())
}

fn swaps(text: &str) -> Vec<String> {
    text.lines()
        .skip(1)
        .filter_map(|line| line.split_whitespace().next())
        .map(str::to_owned)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn swaps_returns_active_devices() {
        let text = "Filename Type Size Used Priority\n/dev/sda2 partition 1048572 0 -2\n";
        assert_eq!(swaps(text), ["/dev/sda2"]);
        assert!(swaps("Filename Type Size Used Priority\n").is_empty());
    }
}
