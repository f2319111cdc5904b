//! The `sources.list` files of apt.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use crate::module_utils::files::{self, Attributes};
use crate::module_utils::mode::Mode;
use crate::module_utils::{Context, Failure, commands};

/// All `sources.list` files with their lines.
pub(super) struct Sources {
    dir: PathBuf,
    files: BTreeMap<String, Vec<Line>>,
    /// Files that existed when they were read.
    existing: Vec<String>,
}

#[derive(Clone, Debug, PartialEq)]
struct Line {
    enabled: bool,
    valid: bool,
    source: String,
    comment: String,
}

impl Line {
    /// Parses a line; a repository that is commented out is disabled.
    fn read(text: &str) -> Self {
        let text = text.trim();
        let (enabled, text) = match text.strip_prefix('#') {
            Some(rest) => (false, rest),
            None => (true, text),
        };
        let (text, comment) = match text.split_once('#') {
            Some((before, after)) if !before.is_empty() => (before, after.trim()),
            _ => (text, ""),
        };
        let words: Vec<&str> = text.split_whitespace().collect();
        let valid = matches!(words.first(), Some(&("deb" | "deb-src")));
        let source = if valid { words.join(" ") } else { text.trim().to_owned() };
        Self { enabled, valid, source, comment: comment.to_owned() }
    }

    fn render(&self) -> String {
        let mark = if self.enabled { "" } else { "# " };
        let blank = if self.comment.is_empty() { "" } else { " # " };
        format!("{mark}{}{blank}{}\n", self.source, self.comment)
    }
}

/// Returns an enabled repository line with single spaces, or `None` if the line is not one.
pub(super) fn without_extra_blanks(text: &str) -> Option<String> {
    let line = Line::read(text);
    (line.valid && line.enabled).then_some(line.source)
}

impl Sources {
    pub(super) fn read(context: &Context) -> Result<Self, Failure> {
        let (list, dir) = paths(context);
        let mut paths = vec![list];
        let entries = fs::read_dir(&dir).into_iter().flatten().flatten();
        let mut more: Vec<_> = entries.map(|entry| entry.path()).collect();
        more.retain(|path| path.extension().is_some_and(|extension| extension == "list"));
        more.sort();
        paths.extend(more);
        let mut files = BTreeMap::new();
        for path in paths.into_iter().filter(|path| path.is_file()) {
            let text =
                fs::read_to_string(&path).map_err(|error| files::cannot("read", &path, &error))?;
            files.insert(path.display().to_string(), text.lines().map(Line::read).collect());
        }
        let existing = files.keys().cloned().collect();
        Ok(Self { dir, files, existing })
    }

    /// Returns the files that have any content, with their text.
    pub(super) fn texts(&self) -> BTreeMap<String, String> {
        let files = self.files.iter().filter(|(_, lines)| !lines.is_empty());
        files
            .map(|(name, lines)| (name.clone(), lines.iter().map(Line::render).collect()))
            .collect()
    }

    pub(super) fn has(&self, source: &str) -> bool {
        let mut lines = self.files.values().flatten();
        lines.any(|line| line.valid && line.enabled && line.source == source)
    }

    /// Enables the repository wherever it is listed, or adds it to `file`; returns the name of the
    /// file if it is new.
    pub(super) fn add(&mut self, source: &str, file: &str) -> Option<String> {
        let mut found = false;
        for line in self.files.values_mut().flatten() {
            if line.valid && line.source == source {
                line.enabled = true;
                found = true;
            }
        }
        if found {
            return None;
        }
        let path = match file.contains('/') {
            true => PathBuf::from(file),
            false => self.dir.join(file),
        };
        let name = path.display().to_string();
        self.files.entry(name.clone()).or_default().push(Line::read(source));
        Some(name)
    }

    pub(super) fn remove(&mut self, source: &str) {
        for lines in self.files.values_mut() {
            lines.retain(|line| !(line.valid && line.enabled && line.source == source));
        }
    }

    /// Writes all files and removes empty ones; `mode` applies to the new file.
    pub(super) fn write(&self, new: Option<&str>, mode: Option<&Mode>) -> Result<(), Failure> {
        for (name, text) in self.texts() {
            let path = fs::canonicalize(&name).unwrap_or_else(|_| PathBuf::from(&name));
            if let Some(dir) = path.parent().filter(|dir| !dir.exists()) {
                fs::create_dir_all(dir).map_err(|error| {
                    Failure::new(format!("Failed to create directory {}: {error}", dir.display()))
                })?;
            }
            let same = fs::read_to_string(&path).is_ok_and(|old| old == text);
            if !same {
                files::write(&path, &mut text.as_bytes(), None, false)?;
            }
            if new == Some(name.as_str()) {
                let mode = mode.cloned().unwrap_or_else(|| Mode::from_bits(0o644));
                let attributes = Attributes { mode: Some(mode), ..Attributes::default() };
                attributes.apply(&path, true, false)?;
            }
        }
        let empty =
            self.existing.iter().filter(|name| self.files.get(*name).is_some_and(Vec::is_empty));
        for name in empty {
            fs::remove_file(name)
                .map_err(|error| files::cannot("remove", Path::new(name), &error))?;
        }
        Ok(())
    }
}

/// Returns the paths of `sources.list` and of the `sources.list.d` directory.
fn paths(context: &Context) -> (PathBuf, PathBuf) {
    let asked = commands::command(context, "apt-config").and_then(|command| {
        let names = ["shell", "L", "Dir::Etc::sourcelist/f", "P", "Dir::Etc::sourceparts/d"];
        command.args(names).run()
    });
    let text = asked.map(|output| output.stdout).unwrap_or_default();
    let value = |name: &str, usual: &str| {
        let lines = text.lines().find_map(|line| line.strip_prefix(&format!("{name}=")));
        PathBuf::from(lines.map_or(usual, |value| value.trim_matches('\'')))
    };
    (value("L", "/etc/apt/sources.list"), value("P", "/etc/apt/sources.list.d"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sources(dir: &Path, text: &str) -> Sources {
        let name = dir.join("a.list").display().to_string();
        fs::write(&name, text).expect("write file");
        let files = BTreeMap::from([(name.clone(), text.lines().map(Line::read).collect())]);
        Sources { dir: dir.to_owned(), files, existing: vec![name] }
    }

    #[test]
    fn source_is_added_to_a_file_or_enabled() {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let mut all = sources(dir.path(), "# note\n# deb http://x y  z # why\n");
        assert_eq!(all.add("deb http://x y z", "b.list"), None);
        let texts = all.texts();
        assert_eq!(texts.values().next().expect("one entry"), "# note\ndeb http://x y z # why\n");
        let new = all.add("deb http://other y", "b.list").expect("new file");
        all.write(Some(&new), None).expect("write file");
        assert_eq!(fs::read_to_string(new).expect("read"), "deb http://other y\n");
    }

    #[test]
    fn file_is_removed_when_empty() {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let mut all = sources(dir.path(), "deb http://x y z\n");
        all.remove("deb http://x y z");
        assert!(all.texts().is_empty());
        all.write(None, None).expect("write file");
        assert!(!dir.path().join("a.list").exists());
    }
}
