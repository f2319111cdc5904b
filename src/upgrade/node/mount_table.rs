//! The kernel's table of mounted file systems.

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
