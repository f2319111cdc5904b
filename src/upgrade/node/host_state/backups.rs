//! Locations of the backups that belong to a saved state, so that a rollback from elsewhere can find or name them.

use std::fs;
use std::path::Path;

use kup_host::module_utils::Failure;
use kup_host::module_utils::files::write_private;

/// File of a saved state with one location in each line, the latest last.
const FILE: &str = "state.backups";
/// Number of locations that are kept: the latest backup can be incomplete, or deleted.
const KEPT: usize = 10;

pub(super) fn read(state: &Path) -> Vec<String> {
    fs::read_to_string(state.join(FILE)).unwrap_or_default().lines().map(str::to_owned).collect()
}

pub(super) fn add(state: &Path, location: &str) -> Result<(), Failure> {
    let mut all = read(state);
    all.retain(|known| known != location);
    all.push(location.to_owned());
    let text = all[all.len().saturating_sub(KEPT)..].join("\n") + "\n";
    write_private(&state.join(FILE), &mut text.as_bytes())
}
