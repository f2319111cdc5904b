//! Currently mounted file systems.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// Mount points and their sources, from the kernel's list.
pub struct Mounts(BTreeMap<String, Vec<String>>);

struct Line {
    parent: String,
    root: String,
    dir: String,
    source: String,
}

impl Mounts {
    pub fn read() -> Self {
        Self::parse(&fs::read_to_string("/proc/self/mountinfo").unwrap_or_default())
    }

    fn parse(text: &str) -> Self {
        let lines: BTreeMap<String, Line> = text.lines().filter_map(Line::read).collect();
        let mut mounts: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for line in lines.values() {
            let mut sources = vec![line.source.clone()];
            // For a bind mount, the path of the source directory counts as well.
            if let Some(parent) = lines.get(&line.parent).filter(|_| line.parent != "1") {
                let below = line.root.strip_prefix(&format!("{}/", parent.root));
                let root = below.map_or_else(|| line.root.clone(), |below| format!("/{below}"));
                let whole = match parent.dir.as_str() {
                    "/" => root.clone(),
                    dir => format!("{dir}{root}"),
                };
                sources.extend([root, whole]);
            }
            mounts.insert(line.dir.clone(), sources);
        }
        Self(mounts)
    }

    /// Returns whether a file system is mounted at the path.
    pub fn has(&self, dir: &Path) -> bool {
        let real = fs::canonicalize(dir).ok();
        let names = [Some(dir.to_owned()), real];
        names.iter().flatten().any(|path| self.0.contains_key(&*path.to_string_lossy()))
    }

    /// Returns whether the given source is mounted at the path.
    pub fn has_source(&self, dir: &Path, source: &str) -> bool {
        let sources = self.0.get(&*dir.to_string_lossy());
        sources.is_some_and(|sources| sources.iter().any(|own| own == source))
    }
}

impl Line {
    fn read(line: &str) -> Option<(String, Self)> {
        let (first, last) = line.split_once(" - ")?;
        let fields: Vec<&str> = first.split_whitespace().collect();
        let field = |at: usize| fields.get(at).map(|field| unescape(field));
        let source = unescape(last.split_whitespace().nth(1)?);
        Some((field(0)?, Self { parent: field(1)?, root: field(3)?, dir: field(4)?, source }))
    }
}

/// Replaces octal escapes with the characters that they stand for.
fn unescape(text: &str) -> String {
    text.replace("\\040", " ").replace("\\011", "\t").replace("\\012", "\n").replace("\\134", "\\")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mounts_are_found_by_path_and_source() {
        let text = "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n\
                    30 22 8:1 /srv/data /mnt/a\\040b rw - ext4 /dev/sda1 rw\n\
                    31 22 0:5 / /proc rw - proc proc rw\n";
        let mounts = Mounts::parse(text);
        assert!(mounts.has(Path::new("/mnt/a b")) && !mounts.has(Path::new("/mnt")));
        assert!(mounts.has_source(Path::new("/mnt/a b"), "/srv/data"));
        assert!(mounts.has_source(Path::new("/proc"), "proc"));
    }
}
