//! The backup that a rollback uses.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use jiff::{SignedDuration, Timestamp};

use super::{Backup, Plan, World};
use crate::actions::Error;
use crate::journal;
use crate::kubernetes::cluster::{CLUSTER, Cluster, FORMAT};
use crate::upgrade::backup::{SNAPSHOT, SNAPSHOT_SUM};
use crate::upgrade::inventory::own_files::backup_roots;
use kup_host::format::Unreadable;
use kup_host::paths;
use kup_host::version::Version;

/// Maximum time between the first saved host state and the snapshot of the same backup.
pub(super) const MAX_LAG: SignedDuration = SignedDuration::from_hours(1);

/// Returns the backup that the user has chosen.
pub(super) fn named(directory: &str) -> Result<Backup, Error> {
    let directory = paths::expand_home(directory);
    read(&directory).map_err(|error| Error::failed(error.to_string()))?.ok_or_else(|| {
        Error::failed(format!(
            "invalid backup {}: it has no resources/{CLUSTER}",
            directory.display()
        ))
    })
}

/// Returns the backups in a directory, and those that the hosts know, if this machine has them. Reports
/// those that cannot be read.
pub(super) fn all(root: &str, world: &World, warn: impl Fn(String)) -> Result<Vec<Backup>, Error> {
    let roots = backup_roots(&paths::expand_home(root)).into_iter().chain(earlier_places());
    let entries = roots.filter_map(|root| match std::fs::read_dir(&root) {
        Err(error) if !is_absent(&error) => {
            warn(format!("cannot read the backups in {}: {error}", root.display()));
            None
        }
        entries => entries.ok(),
    });
    let entries = entries.flatten().flatten().map(|entry| entry.path());
    let saved = world.reachable().flat_map(|(_, host)| &host.saved);
    let known =
        saved.flat_map(|record| &record.backups).filter_map(|location| location.split_once(':'));
    let directories: BTreeSet<_> = entries.chain(known.map(|(_, path)| path.into())).collect();
    let mut backups = Vec::new();
    for directory in &directories {
        match read(directory) {
            Ok(backup) => backups.extend(backup),
            Err(Unreadable::Newer(newer)) => return Err(Error::failed(newer.to_string())),
            Err(error) => warn(format!("the backup {} is left out: {error}", directory.display())),
        }
    }
    Ok(backups)
}

fn is_absent(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
}

/// Tells why the backup that the user has chosen does not fit, where that of a version is, and how to name it.
pub(super) fn whereabouts(world: &World, version: Version) -> String {
    let Some(named) = world.backups.first().filter(|_| world.named) else {
        let location = location(world, version);
        return format!(
            "{location}; copy it to this machine, and name it with -e rollback_backup=DIRECTORY"
        );
    };

    let reason = mismatch(world, named, version).unwrap_or_else(|| "has no snapshot".to_owned());
    let fitting = world
        .alternatives
        .iter()
        .filter(|backup| backup.snapshot.is_some() && mismatch(world, backup, version).is_none());
    let other = match fitting.max_by_key(|backup| &backup.cluster.at) {
        Some(backup) => format!("use -e rollback_backup={}", backup.directory.display()),
        None => location(world, version),
    };
    format!(
        "{} {reason}; the rollback needs the backup from before the upgrade: {other}",
        named.directory.display()
    )
}

/// Tells where the backup of a version was written.
fn location(world: &World, version: Version) -> String {
    let saved = world
        .reachable()
        .flat_map(|(_, host)| &host.saved)
        .filter(|it| it.version == version.to_string());
    let latest = saved.filter_map(|record| Some((&record.at, record.backups.last()?))).max();
    latest.map_or_else(
        || {
            "by default, it is in the directory backups next to the inventory of the upgrade"
                .to_owned()
        },
        |(_, location)| format!("it was written to {location}"),
    )
}

/// Returns the directories in which version 0.1.0 stored the backups of a run without an inventory file: next to its
/// built-in playbooks.
fn earlier_places() -> impl Iterator<Item = PathBuf> {
    let versions = journal::playbooks_directory().and_then(std::fs::read_dir);
    versions.into_iter().flatten().flatten().map(|entry| entry.path().join("backups"))
}

/// Reads the backup in a directory; returns None if there is no complete one.
fn read(directory: &Path) -> Result<Option<Backup>, Unreadable> {
    let plain = directory.join("resources").join(CLUSTER);
    // An encrypted backup has no other directories.
    let file = if plain.exists() { plain } else { directory.join(CLUSTER) };
    let cluster = match FORMAT.read::<Cluster>(&file) {
        Err(Unreadable::Missing(_, error)) if is_absent(&error) => return Ok(None),
        cluster => cluster?,
    };
    let snapshot = directory.join(SNAPSHOT);
    let has_snapshot = snapshot.is_file() || directory.join(SNAPSHOT_SUM).is_file();
    Ok(Some(Backup {
        directory: directory.to_owned(),
        cluster,
        snapshot: has_snapshot.then_some(snapshot),
    }))
}

/// Returns the latest backup of this cluster at the given version.
pub(super) fn latest(world: &World, version: Version) -> Option<&Backup> {
    matching_backups(world, version).max_by(|a, b| a.cluster.at.cmp(&b.cluster.at))
}

/// Returns the backups that match the cluster and the version.
fn matching_backups(world: &World, version: Version) -> impl Iterator<Item = &Backup> {
    world.backups.iter().filter(move |backup| mismatch(world, backup, version).is_none())
}

/// Returns the reason why a backup is not one of this cluster at a version. One from the middle of an upgrade is not: an
/// API server of the newer version may have written its data.
fn mismatch(world: &World, backup: &Backup, version: Version) -> Option<String> {
    let cluster = &backup.cluster;
    let is_of_cluster = match &world.cluster {
        Ok(now) => cluster.uid == now.uid,
        // Without the API, compare the names of the control plane nodes.
        Err(_) => world.control_planes.iter().all(|host| world.is_node_of(cluster, host)),
    };
    if !is_of_cluster {
        return Some("is a backup of another cluster".to_owned());
    }

    let mut versions = std::iter::once(&cluster.version).chain(&cluster.apiservers);
    let other = versions.find(|text| Version::parse(text) != Some(version))?;
    Some(format!("was taken when an API server ran {other}"))
}

/// Reports a backup that is older than the saved host states. Host states are saved just before the
/// snapshot, and not again for upgraded hosts; so if they are newer, the matching backup is
/// elsewhere, and this one would lose more data than expected.
pub(super) fn older_than_states(world: &World, plan: &Plan) -> Option<String> {
    let time = |text: &str| text.parse::<Timestamp>().ok();
    let upgraded = plan.hosts.values().filter(|back| !back.pods.is_empty());
    let states = upgraded.filter_map(|back| time(&back.saved_at)).max()?;
    let taken = time(&plan.taken)?;
    let lag = states.duration_since(taken);
    (!world.named && lag > MAX_LAG).then(|| {
        format!(
            "the latest matching backup ({}) was taken at {taken}, but host states were saved at \
             {states}, so a newer backup must exist; provide it, or choose this one with \
             rollback_backup",
            plan.backup
                .as_ref()
                .map_or("none".to_owned(), |directory| directory.display().to_string())
        )
    })
}

/// Reports backups of several clusters whose control plane nodes have the same names, if the API is
/// not available to identify the cluster.
pub(super) fn ambiguous_clusters(world: &World, version: Version) -> Option<String> {
    let uids: BTreeSet<_> =
        matching_backups(world, version).map(|backup| &backup.cluster.uid).collect();
    (world.cluster.is_err() && uids.len() > 1).then(|| {
        format!(
            "cannot identify the cluster, because the API does not respond and {} clusters with \
             these control plane nodes have backups; choose one with rollback_backup",
            uids.len()
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backup_is_rejected_when_newer_or_damaged() {
        let backup = read(Path::new("tests/data/written-by-0.1.0/backup")).expect("read");
        assert_eq!(backup.expect("a backup").cluster.version, "v1.30.2");
        let directory = tempfile::tempdir().expect("a directory");
        assert!(read(directory.path()).expect("read").is_none());
        let resources = directory.path().join("resources");
        std::fs::create_dir(&resources).expect("made");
        std::fs::write(resources.join(CLUSTER), r#"{"format": 2}"#).expect("written");
        let error = read(directory.path()).expect_err("a later format").to_string();
        assert!(error.contains("format 2 is newer than this kup-play"), "{error}");
        std::fs::write(resources.join(CLUSTER), "{").expect("written");
        assert!(matches!(read(directory.path()), Err(Unreadable::Damaged(..))));
    }
}
