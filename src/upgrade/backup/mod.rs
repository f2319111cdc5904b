//! Backups on this machine: their directories, contents, encryption and retention.

pub(crate) mod check;
pub(crate) mod directory;
pub(crate) mod earlier_backup;
pub(crate) mod encryption;
pub(crate) mod etcd_snapshot;
pub(crate) mod export;
pub(crate) mod final_backup;
mod git;
pub(crate) mod host;
pub(crate) mod identity;
pub(crate) mod missing_hosts;
pub(crate) mod restore;
pub(crate) mod retention;
pub(crate) mod safety_snapshot;
mod snapshot_file;

/// Files of a backup: the snapshot of etcd, and its SHA-256.
pub(crate) const SNAPSHOT: &str = "etcd-snapshot.db";
pub(crate) const SNAPSHOT_SUM: &str = "etcd-snapshot.db.sha256";
/// Files of a host, in a directory with its name: its present files, their description, and its state for a rollback.
pub(crate) const HOST_FILES: &str = "files.tar.gz";
pub(crate) const HOST_DESCRIPTION: &str = "host.json";
pub(crate) const STATE: &str = "state.tar.gz";

/// Reason why a backup cannot recover a cluster.
pub(crate) const NO_CONTROL_PLANE: &str = "it has the files of no control plane node";
