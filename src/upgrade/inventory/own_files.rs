//! The files that kup-play keeps next to an inventory. In a directory of inventories, they are skipped.

use std::fs;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;

use crate::kubernetes::cluster::CLUSTER;
use kup_node::deletion::{BACKUP_BEGUN, EXPORT_BEGUN};

/// Name of a backup directory, as a time.
pub(crate) const BACKUP_NAME: &str = "%Y%m%dT%H%M%SZ";
/// Moments at which hooks run.
pub(crate) const MOMENTS: [&str; 6] = [
    "before_upgrade",
    "before_node",
    "before_uncordon",
    "after_node",
    "after_upgrade",
    "on_failure",
];
/// Default names of the directories that runs write to.
pub(crate) const BACKUPS: &str = "backups";
pub(crate) const EXPORTS: &str = "bluegreen";
const WRITTEN: [&str; 3] = [BACKUPS, EXPORTS, "rehearsals"];
/// Files that only backups and exports have.
const MARKS: [&str; 5] = [
    BACKUP_BEGUN,
    EXPORT_BEGUN,
    "backup.tar.gz.vault",
    "etcd-snapshot.db",
    "resources/cluster.json",
];

/// Returns the time that is the name of a backup directory.
pub(crate) fn time_of(directory: &Path) -> Option<Timestamp> {
    let name = directory.file_name()?.to_str()?;
    let time = TimeZone::UTC.to_timestamp(DateTime::strptime(BACKUP_NAME, name).ok()?).ok()?;
    (time.strftime(BACKUP_NAME).to_string() == name).then_some(time)
}

/// Returns the name that a directory has where Ansible would otherwise read it as an inventory.
pub(crate) fn hidden(name: &str) -> String {
    format!(".{name}")
}

/// Returns a directory of backups, and the one that runs with the other form of its name have used.
pub(crate) fn backup_roots(root: &Path) -> Vec<PathBuf> {
    let names = [BACKUPS.to_owned(), hidden(BACKUPS)];
    if names.iter().any(|name| root.ends_with(name)) {
        names.map(|name| root.with_file_name(name)).into()
    } else {
        vec![root.to_owned()]
    }
}

/// Returns whether a directory has hooks, a backup or an export, or nothing but such directories.
pub(super) fn is_own(path: &Path) -> bool {
    let Ok(entries) = fs::read_dir(path) else { return false };
    let has = |name: &str| path.join(name).is_file();
    let is_export = path.parent().is_some_and(|parent| parent.ends_with(EXPORTS)) && has(CLUSTER);
    let has_hook = |moment: &str| has(&format!("{moment}.yml")) || has(&format!("{moment}.yaml"));
    if time_of(path).is_some()
        || is_export
        || MARKS.into_iter().any(has)
        || MOMENTS.into_iter().any(has_hook)
    {
        return true;
    }

    let visible =
        entries.flatten().filter(|entry| !entry.file_name().to_string_lossy().starts_with('.'));
    let entries: Vec<_> = visible.collect();
    if entries.is_empty() {
        return WRITTEN.iter().any(|name| path.ends_with(name));
    }
    // A link may lead back to this directory.
    entries
        .iter()
        .all(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()) && is_own(&entry.path()))
}
