//! Searches the files that a run has written.

use std::fs;
use std::path::Path;

/// Returns the files below a directory that contain a string.
pub(crate) fn containing(directory: &Path, part: &str) -> Vec<String> {
    let entries = fs::read_dir(directory).expect("a directory").flatten();
    let found = entries.flat_map(|entry| match entry.path() {
        path if path.is_dir() => containing(&path, part),
        path => {
            let text = fs::read(&path).unwrap_or_default();
            let has_part = String::from_utf8_lossy(&text).contains(part);
            has_part.then(|| path.display().to_string()).into_iter().collect()
        }
    });
    found.collect()
}
