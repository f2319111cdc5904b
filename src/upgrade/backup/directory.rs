//! Module `backup_directory`: creates the directory of a backup on this machine.

use std::fs;
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use jiff::{Timestamp, ToSpan};
use kup_host::format::{Format, Newer};
use kup_host::paths;
use kup_host::private_directory::{self, Own};
use kup_node::deletion::{BACKUP_BEGUN, FINAL_BACKUP, Stored};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, json};
use tempfile::NamedTempFile;

use super::git;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Effect, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::cluster::{CLUSTER, Cluster, FORMAT};
use crate::upgrade::cluster::{self, ClusterContext, Roles, lock};
use crate::upgrade::inventory::own_files::{BACKUP_NAME, time_of};
use crate::upgrade::inventory::{CONTROL_PLANES, WORKERS};
use kup_host::module_utils::{SchemaOf, schema_of};

/// Format version of the mark of an incomplete backup.
const BEGUN_FORMAT: Format = Format(1);
/// Number of names that are tried.
const NAMES: usize = 1000;

/// Creates the directory of a backup, and sets `backup_dir` to it for the rest of the run, or until the playbook is
/// repeated, even if the command line sets it. A directory that has another backup is left to it, and the next free
/// name is used; the result `location` also names the user and this machine. Only a backup of the same cluster and version in a directory
/// that a user has named is replaced, and only if the play has all hosts.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct BackupDirectory {
    /// Preferred path on this machine.
    path: String,
}

#[derive(Serialize, JsonSchema)]
struct Chosen {
    /// User, machine and path, as the hosts record them.
    location: String,
    /// Path of the directory on this machine.
    path: String,
}

/// The time at which the backup of a run has begun.
pub(crate) struct BackupStart(pub Timestamp);

impl Action for BackupDirectory {
    const DECLARATION: Declaration = Declaration::new(
        "backup_directory",
        Repeat::Converges,
        Locking::Takes,
        ClusterEffect::None,
    )
    .step();
    const ONCE: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Chosen>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if self.path.trim().is_empty() {
            return Err(Error::failed("cannot create the backup directory: backup_dir is empty"));
        }
        let wanted = std::path::absolute(paths::expand_home(&self.path));
        let wanted = wanted.map_err(|error| Error::failed(error.to_string()))?;
        let path = match context.check {
            true => wanted,
            false => {
                let uid = lock::enter(context).await?;
                let api = cluster::api(context).await?;
                let now = Cluster { name: context.cluster_name(), ..Cluster::read(&api).await? };
                let hosts = cluster::hosts_in(context, "ansible_play_hosts");
                let begun = Begun {
                    format: BEGUN_FORMAT,
                    at: now.at.clone(),
                    uid,
                    name: now.name.clone(),
                    hosts,
                };
                let Roles { control_planes, workers } =
                    Roles::from_groups(context, CONTROL_PLANES, WORKERS);
                let is_whole =
                    control_planes.iter().chain(&workers).all(|host| begun.hosts.contains(host));
                let path = create(&wanted, &begun, &now, is_whole).map_err(|error| {
                    Error::failed(format!(
                        "cannot create the backup directory {}: {error}",
                        wanted.display()
                    ))
                })?;
                if path != wanted {
                    context.urgent(format!(
                        "{} has another backup; this one is in {}",
                        wanted.display(),
                        path.display()
                    ));
                }
                path
            }
        };
        let shown = path.display().to_string();
        context.effect(Effect::Chosen(Map::from_iter([("backup_dir".to_owned(), json!(shown))])));
        let location = format!("{}:{shown}", crate::journal::operator());
        Ok(Outcome::from_output(&Chosen { location, path: shown })
            .proving(BackupStart(Timestamp::now())))
    }
}

/// Description of a backup that is not complete, in the file [`BACKUP_BEGUN`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Begun {
    #[serde(default)]
    pub format: Format,
    pub at: String,
    /// Identity and name of the cluster.
    pub uid: String,
    pub name: String,
    /// Hosts whose states belong to the backup.
    pub hosts: Vec<String>,
}

/// Returns the reason why a directory without the description of a cluster cannot be used.
pub(crate) fn not_a_backup(directory: &Path) -> String {
    let reason = format!("it is not a complete backup, because it has no resources/{CLUSTER}");
    let entries = fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    match entries.filter(|path| time_of(path).is_some()).max() {
        Some(newest) => {
            format!("{reason}\nhint: name one of the backups in it, such as {}", newest.display())
        }
        None => reason,
    }
}

/// State of a backup directory.
#[derive(Debug)]
pub(crate) enum Backup {
    /// There is none, or it has no backup.
    None,
    Incomplete(Begun),
    Complete(Cluster),
    /// Parts of a backup that do not tell their cluster.
    Unknown,
}

impl Backup {
    pub(crate) fn read(directory: &Path) -> Result<Self, Newer> {
        if let Some(begun) = BEGUN_FORMAT.read_whole::<Begun>(&directory.join(BACKUP_BEGUN))? {
            return Ok(Self::Incomplete(begun));
        }
        // An encrypted backup has its description outside of the archive.
        for file in [directory.join("resources").join(CLUSTER), directory.join(CLUSTER)] {
            if let Some(cluster) = FORMAT.read_whole::<Cluster>(&file)? {
                return Ok(Self::Complete(cluster));
            }
        }
        let is_empty = Stored::Backup.files(directory).is_ok_and(|files| files.is_empty());
        Ok(if is_empty { Self::None } else { Self::Unknown })
    }

    /// Returns the UID of the cluster, if it is known.
    pub(crate) fn uid(&self) -> Option<&str> {
        let uid = match self {
            Self::Incomplete(begun) => &begun.uid,
            Self::Complete(cluster) => &cluster.uid,
            Self::None | Self::Unknown => return None,
        };
        Some(uid.as_str()).filter(|uid| !uid.is_empty())
    }
}

/// Creates the directory or the first free one after it, and returns its path. Only a backup of all hosts replaces another.
fn create(wanted: &Path, begun: &Begun, now: &Cluster, is_whole: bool) -> io::Result<PathBuf> {
    for path in names(wanted).take(NAMES) {
        let found = Backup::read(&path).map_err(io::Error::other)?;
        let is_own = found.uid() == Some(&begun.uid);
        match &found {
            Backup::None => {}
            // Left by a run that was interrupted: this run holds the cluster's lock.
            Backup::Incomplete(_) if is_own => drop(Stored::Backup.delete(&path)?),
            // An earlier version is needed for a rollback, and its directory has a name of its own.
            Backup::Complete(cluster)
                if is_own
                    && is_whole
                    && cluster.has_versions_of(now)
                    && time_of(&path).is_none() =>
            {
                delete(&path, begun)?;
            }
            _ => continue,
        }
        create_directory(&path)?;
        let mut mark = NamedTempFile::new_in(&path)?;
        mark.write_all(&serde_json::to_vec(begun)?)?;
        mark.as_file().sync_all()?;
        // Only one run can create this file.
        match mark.persist_noclobber(path.join(BACKUP_BEGUN)) {
            Ok(_) => return Ok(path),
            Err(failed) if failed.error.kind() == ErrorKind::AlreadyExists => {}
            Err(failed) => return Err(failed.error),
        }
    }
    Err(io::Error::other("too many directories with names like this one have a backup"))
}

fn create_directory(backup: &Path) -> io::Result<()> {
    // The backup of an upgrade is ignored with the one of its result, and is deleted with it.
    let parent = backup.parent().unwrap_or(backup);
    if backup.ends_with(FINAL_BACKUP) && !matches!(Backup::read(parent), Ok(Backup::None)) {
        return private_directory::create(backup, Own::Part);
    }
    git::create_backup(backup)
}

/// Deletes a backup. If this is interrupted, the rest counts as incomplete.
pub(crate) fn delete(directory: &Path, begun: &Begun) -> io::Result<()> {
    fs::write(directory.join(BACKUP_BEGUN), serde_json::to_vec(begun)?)?;
    Stored::Backup.delete(directory).map(drop)
}

/// Returns the path and then similar ones that sort after it: a time is followed by the next second.
fn names(wanted: &Path) -> impl Iterator<Item = PathBuf> {
    let time = time_of(wanted);
    let name = wanted.file_name().unwrap_or_default().to_string_lossy().into_owned();
    (0i64..).map(move |count| match (count, time) {
        (0, _) => wanted.to_owned(),
        (_, Some(time)) => {
            let next = time.checked_add(count.seconds()).unwrap_or(time);
            wanted.with_file_name(next.strftime(BACKUP_NAME).to_string())
        }
        (_, None) => wanted.with_file_name(format!("{name}-{}", count + 1)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Backups(tempfile::TempDir);

    impl Backups {
        fn new() -> Self {
            Self(tempfile::tempdir().expect("a directory"))
        }

        /// Creates a directory for a cluster at a version, and returns its name.
        fn create(&self, name: &str, uid: &str, version: &str) -> String {
            let begun = Begun { uid: uid.to_owned(), ..Begun::default() };
            let now = Cluster { version: version.to_owned(), ..Cluster::default() };
            let path = create(&self.0.path().join(name), &begun, &now, true).expect("created");
            path.file_name().expect("a name").to_string_lossy().into_owned()
        }

        fn complete(&self, name: &str, uid: &str, version: &str) {
            let directory = self.0.path().join(name);
            fs::create_dir_all(directory.join("resources")).expect("made");
            let cluster =
                Cluster { uid: uid.to_owned(), version: version.to_owned(), ..Cluster::default() };
            let text = serde_json::to_vec(&cluster).expect("JSON");
            fs::write(directory.join("resources/cluster.json"), text).expect("written");
            let _ = fs::remove_file(directory.join(BACKUP_BEGUN));
        }
    }

    #[test]
    fn directory_belongs_to_one_backup() {
        let backups = Backups::new();
        assert_eq!(backups.create("20261231T235959Z", "a", "v1.35.6"), "20261231T235959Z");
        assert_eq!(backups.create("20261231T235959Z", "b", "v1.35.6"), "20270101T000000Z");
        backups.complete("20261231T235959Z", "a", "v1.35.6");
        assert_eq!(backups.create("20261231T235959Z", "a", "v1.35.6"), "20270101T000001Z");
    }

    #[test]
    fn named_directory_is_replaced_by_the_same_cluster_and_version_only() {
        let backups = Backups::new();
        assert_eq!(backups.create("nightly", "a", "v1.35.6"), "nightly");
        backups.complete("nightly", "a", "v1.35.6");
        fs::write(backups.0.path().join("nightly/notes"), "").expect("written");
        assert_eq!(backups.create("nightly", "a", "v1.36.3"), "nightly-2");
        assert_eq!(backups.create("nightly", "b", "v1.35.6"), "nightly-3");
        assert_eq!(backups.create("nightly", "a", "v1.35.6"), "nightly");
        let left = fs::read_dir(backups.0.path().join("nightly")).expect("a directory");
        let mut left: Vec<_> = left.flatten().map(|entry| entry.file_name()).collect();
        left.sort();
        assert_eq!(left, [".gitignore", "backup-begun", "notes"]);
    }

    #[test]
    fn backup_without_a_known_cluster_is_kept() {
        let backups = Backups::new();
        fs::create_dir_all(backups.0.path().join("old/cp1")).expect("made");
        fs::write(backups.0.path().join("old/cp1/state.tar.gz"), "").expect("written");
        assert_eq!(backups.create("old", "a", "v1.35.6"), "old-2");
    }
}
