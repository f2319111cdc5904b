//! Module `old_backups`: deletes old backups of a cluster on this machine.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use kup_host::module_utils::args::Number;
use kup_host::module_utils::{SchemaOf, schema_of};
use kup_host::paths;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::directory::{Backup, Begun, delete};
use super::missing_hosts;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::upgrade::cluster::lock;
use crate::upgrade::inventory::own_files::{backup_roots, time_of};

/// Deletes the oldest backups of the cluster in a directory, and those that are incomplete or lack a host if they are older
/// than those that are kept. Backups of other clusters, and those that do not tell their cluster, neither count nor are deleted.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct OldBackups {
    /// Directory on this machine that contains one subdirectory per backup, with a time as its name. `backups` and
    /// `.backups` next to each other count as one.
    path: String,
    /// Number of complete backups to keep; 0: all.
    keep: Number,
}

#[derive(Serialize, JsonSchema)]
struct Deleted {
    /// Directories of the backups that were deleted.
    deleted: Vec<String>,
}

impl Action for OldBackups {
    const DECLARATION: Declaration =
        Declaration::new("old_backups", Repeat::Converges, Locking::Takes, ClusterEffect::None)
            .step();
    const ONCE: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Deleted>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let directory = paths::expand_home(&self.path);
        let keep = usize::try_from(self.keep.0).map_err(|_| {
            Error::failed(format!("cannot keep {} backups: expected 0 or more", self.keep.0))
        })?;
        // In check mode, nothing tells which cluster it is without taking its lock.
        if keep == 0 || context.check {
            return Ok(Outcome::default());
        }
        let uid = lock::enter(context).await?;
        let failed = |error: io::Error| {
            Error::failed(format!("cannot delete old backups in {}: {error}", directory.display()))
        };
        let old = old(&directory, &uid, keep).map_err(failed)?;
        for path in &old {
            delete(path, &Begun { uid: uid.clone(), ..Begun::default() }).map_err(failed)?;
        }
        let deleted: Vec<_> = old.iter().map(|path| path.display().to_string()).collect();
        Ok(Outcome::changed(!deleted.is_empty()).with_output(&Deleted { deleted }))
    }
}

/// Returns the backups of a cluster to delete, oldest first.
fn old(directory: &Path, uid: &str, keep: usize) -> io::Result<Vec<PathBuf>> {
    let mut entries = Vec::new();
    for root in backup_roots(directory) {
        match fs::read_dir(root) {
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            found => entries.extend(found?),
        }
    }

    let mut own = Vec::new();
    for entry in entries {
        let path = entry?.path();
        let Some(time) = time_of(&path) else { continue };
        // A backup in a later format is left to the version that wrote it.
        let Ok(backup) = Backup::read(&path) else { continue };
        if backup.uid() == Some(uid) {
            let is_whole =
                matches!(backup, Backup::Complete(_)) && missing_hosts::read(&path).is_empty();
            own.push((time, path, is_whole));
        }
    }
    own.sort();
    let mut complete = own.iter().rev().filter(|(_, _, is_complete)| *is_complete);
    let Some((oldest, ..)) = complete.nth(keep.saturating_sub(1)).cloned() else {
        return Ok(Vec::new());
    };
    Ok(own.into_iter().filter(|(time, ..)| *time < oldest).map(|(_, path, _)| path).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_backups_of_the_same_cluster_count() {
        let root = tempfile::tempdir().expect("a directory");
        let put = |name: &str, file: &str, uid: &str| {
            let directory = if name < "20260105" { "backups" } else { ".backups" };
            let path = root.path().join(directory).join(name).join(file);
            fs::create_dir_all(path.parent().expect("a directory")).expect("made");
            let text = format!(
                r#"{{"at": "", "uid": "{uid}", "name": "", "hosts": [], "version": "", "nodes": [], "served": []}}"#
            );
            fs::write(path, text).expect("written");
        };
        put("20260101T000000Z", "resources/cluster.json", "a");
        put("20260102T000000Z", "backup-begun", "a");
        put("20260103T000000Z", "resources/cluster.json", "b");
        put("20260104T000000Z", "resources/cluster.json", "");
        put("20260105T000000Z", "cluster.json", "a");
        put("20260106T000000Z", "backup-begun", "a");
        put("20260107T000000Z", "resources/cluster.json", "a");
        put("20260107T000000Z-mine", "resources/cluster.json", "a");
        let old = |uid, keep| -> Vec<String> {
            let old = old(&root.path().join(".backups"), uid, keep).expect("backups");
            old.iter()
                .map(|path| path.file_name().expect("a name").to_string_lossy()[6..8].to_owned())
                .collect()
        };
        assert_eq!(old("a", 1), ["01", "02", "05", "06"]);
        assert_eq!(old("a", 2), ["01", "02"]);
        assert!(old("a", 3).is_empty() && old("a", 9).is_empty() && old("b", 1).is_empty());
    }
}
