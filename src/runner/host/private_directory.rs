//! Creates the directories on the controller that hold secrets or logs, and keeps those files out of git.

use std::fs::{self, DirBuilder};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

/// Name of the file with the patterns for git.
pub const IGNORE: &str = ".gitignore";

/// The part of a directory that kup-play writes. Git ignores only that, because users can name their own directories.
#[derive(Clone, Copy, Debug)]
pub enum Own<'a> {
    /// The files that match these patterns of gitignore(5).
    Files(&'a [&'a str]),
    /// The whole directory. It is one of a series, whose names match this pattern in the parent directory.
    Series(&'a str),
    /// A part of a directory that [`create`] has already kept out of git.
    Part,
}

/// Creates a directory that only this user can read, unless it exists, and lets git ignore kup-play's files in it.
pub fn create(directory: &Path, own: Own<'_>) -> io::Result<()> {
    let directory = std::path::absolute(Path::new(".").join(directory))?;
    let parent = directory.parent().unwrap_or(&directory);
    if let Own::Series(_) = own {
        // Several users can share the parent.
        fs::create_dir_all(parent)?;
    }
    DirBuilder::new().recursive(true).mode(0o700).create(&directory)?;

    match own {
        Own::Files(patterns) => ignore(&directory, patterns),
        Own::Series(pattern) => ignore(parent, &[pattern]),
        Own::Part => Ok(()),
    }
}

/// Returns the pattern that matches only the file with this name.
pub fn pattern_for(name: &str) -> String {
    let mut pattern = String::from("/");
    for character in name.chars() {
        match character {
            '\\' | '*' | '?' | '[' | ' ' => pattern.extend(['\\', character]),
            '\n' => pattern.push('?'),
            other => pattern.push(other),
        }
    }
    pattern
}

/// Adds the patterns that the file in a directory lacks. A new file also ignores itself.
fn ignore(directory: &Path, patterns: &[&str]) -> io::Result<()> {
    let path = directory.join(IGNORE);
    let itself = pattern_for(IGNORE);
    let mut patterns = patterns.to_vec();
    let text = match fs::read(&path) {
        Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            patterns.push(&itself);
            String::new()
        }
        Err(error) => return Err(error),
    };

    patterns.retain(|pattern| !text.lines().any(|line| line == *pattern || line == "*"));
    if patterns.is_empty() {
        return Ok(());
    }
    let gap = if text.is_empty() { "" } else { "\n" };
    let lines =
        format!("{gap}# Files of kup-play, with secrets or logs\n{}\n", patterns.join("\n"));
    fs::File::options().append(true).create(true).open(path)?.write_all(lines.as_bytes())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn patterns(directory: &Path) -> Vec<String> {
        let text = fs::read_to_string(directory.join(IGNORE)).expect("a file");
        text.lines().filter(|line| !line.starts_with('#')).map(str::to_owned).collect()
    }

    #[test]
    fn users_patterns_are_kept_and_ours_are_added_once() {
        let root = tempfile::tempdir().expect("a directory");
        fs::write(root.path().join(IGNORE), "*.log").expect("written");

        for name in ["1", "2"] {
            create(&root.path().join(name), Own::Series("/[0-9]/")).expect("created");
        }

        assert_eq!(patterns(root.path()), ["*.log", "/[0-9]/"]);
    }

    #[test]
    fn new_directory_is_private_and_ignores_only_the_named_file() {
        let root = tempfile::tempdir().expect("a directory");
        let directory = root.path().join("a/b");

        create(&directory, Own::Files(&[&pattern_for("etcd [*].db")])).expect("created");

        assert_eq!(patterns(&directory), [r"/etcd\ \[\*].db", "/.gitignore"]);
        assert_eq!(fs::metadata(&directory).expect("a mode").permissions().mode() & 0o077, 0);
    }
}
