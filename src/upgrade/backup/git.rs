//! Creates the directories of backups and of their parts, and keeps those out of git: they have the cluster's private keys.

use std::io;
use std::path::Path;

use crate::upgrade::inventory::own_files::time_of;
use kup_host::private_directory::{self, Own};
use kup_node::deletion::{BACKUP_BEGUN, BACKUP_FILES, FINAL_BACKUP, HOST_FILES, TEMPORARY};

/// Pattern for the time at the beginning of a name.
pub(super) const TIME: &str = "/[0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9]T*Z";

/// Creates the directory of a backup. One that a user has named may have other files.
pub(super) fn create_backup(backup: &Path) -> io::Result<()> {
    if time_of(backup).is_some() {
        return private_directory::create(backup, Own::Series(&format!("{TIME}*/")));
    }

    let temporary = TEMPORARY.map(|start| format!("{start}*"));
    let temporary = temporary.iter().map(String::as_str);
    let own = BACKUP_FILES.into_iter().chain(["resources/", FINAL_BACKUP]).chain(temporary.clone());
    let of_hosts = HOST_FILES.into_iter().chain(temporary).map(|name| format!("/*/{name}"));
    let patterns: Vec<_> = own.map(|name| format!("/{name}")).chain(of_hosts).collect();
    let patterns: Vec<_> = patterns.iter().map(String::as_str).collect();
    private_directory::create(backup, Own::Files(&patterns))
}

/// Returns whether a run is writing a backup to a directory, whose usual files git then ignores.
pub(super) fn is_open_backup(directory: &Path) -> bool {
    directory.join(BACKUP_BEGUN).exists() || directory.ends_with(FINAL_BACKUP)
}
