//! Shell-style patterns with the semantics of Python's `fnmatch`.

use std::fs;
use std::path::{Path, PathBuf};

/// Returns the files and directories that match a pattern, sorted. A pattern without wildcards
/// yields the file itself, if it exists. A leading dot must be matched explicitly.
pub fn files_matching(pattern: &Path) -> Vec<PathBuf> {
    let mut found = vec![PathBuf::new()];
    for part in pattern.components() {
        let name = part.as_os_str();
        found = match name.to_str().filter(|text| text.contains(['*', '?', '['])) {
            None => found.into_iter().map(|directory| directory.join(name)).collect(),
            Some(pattern) => {
                found.iter().flat_map(|directory| entries(directory, pattern)).collect()
            }
        };
    }

    found.retain(|path| fs::symlink_metadata(path).is_ok());
    found.sort();
    found
}

fn entries(directory: &Path, pattern: &str) -> Vec<PathBuf> {
    let read =
        fs::read_dir(if directory.as_os_str().is_empty() { Path::new(".") } else { directory });
    let names = read.into_iter().flatten().flatten().map(|entry| entry.file_name());
    let names = names.filter(|name| {
        let name = name.to_string_lossy();
        (pattern.starts_with('.') || !name.starts_with('.')) && matches(pattern, &name)
    });
    names.map(|name| directory.join(name)).collect()
}

/// Matches a pattern: `*` is any string, `?` any character, `[a-z]` a character class, `[!a-z]` its
/// complement.
pub fn matches(pattern: &str, text: &str) -> bool {
    let pattern: Vec<_> = pattern.chars().collect();
    let text: Vec<_> = text.chars().collect();
    let (mut at, mut position) = (0, 0);
    // Position to resume from when a star has to consume another character.
    let mut star: Option<(usize, usize)> = None;
    while position < text.len() {
        let step = pattern.get(at).and_then(|_| one(&pattern, at, text.get(position).copied()));
        if pattern.get(at) == Some(&'*') {
            star = Some((at + 1, position));
            at += 1;
        } else if let Some(next) = step {
            at = next;
            position += 1;
        } else if let Some((after, taken)) = star {
            star = Some((after, taken + 1));
            at = after;
            position = taken + 1;
        } else {
            return false;
        }
    }
    pattern.get(at..).unwrap_or_default().iter().all(|c| *c == '*')
}

/// Matches one character against the pattern at `at`; returns the position after it.
fn one(pattern: &[char], at: usize, character: Option<char>) -> Option<usize> {
    let character = character?;
    match pattern.get(at)? {
        '?' => Some(at + 1),
        '[' => match class(pattern, at) {
            Some((members, end)) => members.contains(character).then_some(end),
            None => (character == '[').then_some(at + 1),
        },
        other => (*other == character).then_some(at + 1),
    }
}

struct Class {
    negated: bool,
    ranges: Vec<(char, char)>,
}

impl Class {
    fn contains(&self, character: char) -> bool {
        let inside = self.ranges.iter().any(|(from, to)| (*from..=*to).contains(&character));
        inside != self.negated
    }
}

/// Parses the character class at `at`; returns it with the position after it, or `None` if it is
/// not closed.
fn class(pattern: &[char], at: usize) -> Option<(Class, usize)> {
    let mut position = at + 1;
    let negated = pattern.get(position) == Some(&'!');
    position += usize::from(negated);
    let first = position;
    let mut ranges = Vec::new();
    loop {
        let from = *pattern.get(position)?;
        if from == ']' && position > first {
            return Some((Class { negated, ranges }, position + 1));
        }
        let to = match (pattern.get(position + 1), pattern.get(position + 2)) {
            (Some('-'), Some(to)) if *to != ']' => {
                position += 2;
                *to
            }
            _ => from,
        };
        ranges.push((from, to));
        position += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_match() {
        assert!(matches("1.21.2-*", "1.21.2-00") && matches("1.30.2-*", "1.30.2-1.1"));
        assert!(matches("1.21.2-00", "1.21.2-00") && !matches("1.21.2-00", "1.21.2-001"));
        assert!(!matches("1.21.2-*", "1.21.20-00") && !matches("1.2-*", "1.21.2-00"));
        assert!(matches("1.7.2[-~]*", "1.7.2~ds1-1") && !matches("1.7.2[-~]*", "1.7.24-1"));
    }

    #[test]
    fn patterns_match_like_fnmatch() {
        assert!(matches("ansible_*_mb", "ansible_memfree_mb") && matches("*", ""));
        assert!(matches("*.conf", "a.b.conf") && !matches("*.conf", "a.conf.bak"));
        assert!(matches("eth[0-9]", "eth1") && !matches("eth[!0-9]", "eth1"));
        assert!(matches("a?c", "abc") && !matches("a?c", "ac"));
        assert!(matches("[]x]", "]") && matches("[", "["));
        assert!(matches("*a*b*", "xxaxxb") && !matches("*a*b", "xxaxxbc"));
    }

    #[test]
    fn files_matching_skips_hidden_files() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["a.conf", "b.conf", ".c.conf", "d[1"] {
            fs::write(dir.path().join(name), "").unwrap();
        }
        let matching = |pattern: &str| {
            let found = files_matching(&dir.path().join(pattern));
            found
                .iter()
                .map(|p| p.file_name().unwrap().to_str().unwrap().to_owned())
                .collect::<Vec<_>>()
        };
        assert_eq!(matching("*.conf"), ["a.conf", "b.conf"]);
        assert_eq!(matching("[!a].conf"), ["b.conf"]);
        assert_eq!(matching(".*.conf"), [".c.conf"]);
        assert_eq!(matching("d[1"), ["d[1"]);
        assert!(matching("nosuch").is_empty());
    }
}
