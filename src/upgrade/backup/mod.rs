//! Backups on this machine: their directories, contents, encryption and retention.

pub(crate) mod check;
pub(crate) mod directory;
pub(crate) mod encryption;
pub(crate) mod etcd_snapshot;
pub(crate) mod export;
pub(crate) mod identity;
pub(crate) mod restore;
pub(crate) mod retention;

/// Files of a backup: the snapshot of etcd, and its SHA-256.
pub(crate) const SNAPSHOT: &str = "etcd-snapshot.db";
pub(crate) const SNAPSHOT_SUM: &str = "etcd-snapshot.db.sha256";
