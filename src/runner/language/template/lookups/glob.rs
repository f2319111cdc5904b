//! Glob patterns with `*`, `?` and `[…]`, like Python's `glob`.

use std::path::{Path, PathBuf};

use kup_host::module_utils::glob::files_matching;

/// Returns the regular files that match, sorted by name.
pub(crate) fn files(pattern: &Path) -> Vec<PathBuf> {
    files_matching(pattern).into_iter().filter(|path| path.is_file()).collect()
}
