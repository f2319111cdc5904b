//! Keeps backups out of git: they have the cluster's private keys.

use std::fs;
use std::io::{self, ErrorKind, Write};
use std::path::Path;

use kup_node::deletion::{BACKUP_FILES, FINAL_BACKUP, HOST_FILES, TEMPORARY};

const IGNORE: &str = ".gitignore";
/// Pattern for the directories whose names begin with a time.
const TIMES: &str = "/[0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9]T*Z*/";

/// Lets git ignore the backups in a directory that are named by their time.
pub(super) fn ignore_dated(root: &Path) -> io::Result<()> {
    add(root, vec![TIMES.to_owned()])
}

/// Lets git ignore the files of a backup, in a directory that may have others.
pub(super) fn ignore_files(backup: &Path) -> io::Result<()> {
    let temporary = TEMPORARY.map(|start| format!("{start}*"));
    let temporary = temporary.iter().map(String::as_str);
    let own = BACKUP_FILES.into_iter().chain(["resources/", FINAL_BACKUP]).chain(temporary.clone());
    let of_hosts = HOST_FILES.into_iter().chain(temporary).map(|name| format!("/*/{name}"));
    add(backup, own.map(|name| format!("/{name}")).chain(of_hosts).collect())
}

/// Adds the patterns that the file in a directory lacks. A new file also ignores itself.
fn add(directory: &Path, mut patterns: Vec<String>) -> io::Result<()> {
    let path = directory.join(IGNORE);
    let text = match fs::read(&path) {
        Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            patterns.push(format!("/{IGNORE}"));
            String::new()
        }
        Err(error) => return Err(error),
    };

    patterns.retain(|pattern| !text.lines().any(|line| line == pattern || line == "*"));
    if patterns.is_empty() {
        return Ok(());
    }
    let gap = if text.is_empty() { "" } else { "\n" };
    let lines = format!("{gap}# Backups of kup-play, with private keys\n{}\n", patterns.join("\n"));
    fs::File::options().append(true).create(true).open(path)?.write_all(lines.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_patterns_are_kept_and_ours_are_added_once() {
        let root = tempfile::tempdir().expect("a directory");
        fs::write(root.path().join(IGNORE), "*.log").expect("written");

        ignore_dated(root.path()).expect("written");
        ignore_dated(root.path()).expect("written");

        let text = fs::read_to_string(root.path().join(IGNORE)).expect("a file");
        let patterns: Vec<_> = text.lines().filter(|line| !line.starts_with('#')).collect();
        assert_eq!(patterns, ["*.log", TIMES]);
    }
}
