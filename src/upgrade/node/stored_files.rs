//! `stored_files`: lists or deletes what runs have stored on a host.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::edits::record;
use crate::deletion::Stored;
use crate::layout;
use kup_host::module_utils::args::{HostPath, Number, TextList};
use kup_host::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, SchemaOf,
    packages, schema_of,
};

/// Names of these copies, before the time.
const KUBEADM_PREFIXES: [&str; 2] = ["kubeadm-backup-etcd-", "kubeadm-backup-manifests-"];

/// Lists or deletes what runs have stored on a host. All other files in the directories are kept, and so are the
/// directories that contain any.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct StoredFiles {
    /// Action: `listed` returns the files, and `absent` deletes them.
    state: State,
    /// Directory with the saved states of the host. The records about its edits go with them. Default: both are kept.
    states: Option<HostPath>,
    /// Directories with snapshots of etcd. Default: snapshots are kept.
    #[serde(default)]
    snapshots: TextList,
    /// Number of the copies of etcd's data, and of manifests, that are kept. kubeadm makes them during
    /// upgrades and never deletes them. Default: all.
    kubeadm_backups: Option<Number>,
    /// Packages that a run has downloaded, as in `kup.node.downloads`. Default: none.
    #[serde(default)]
    downloads: TextList,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    Listed,
    Absent,
}

#[derive(Serialize, JsonSchema)]
struct Found {
    /// Files and directories that were found, or deleted.
    files: Vec<String>,
}

impl Module for StoredFiles {
    const DECLARATION: Declaration = Declaration::new(
        "stored_files",
        Repeat::Converges,
        Locking::TakesUnless(&["listed"]),
        ClusterEffect::None,
    );
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Found>];

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let deletes = self.state == State::Absent && !context.check;
        let failed =
            |error: io::Error| Failure::new(format!("cannot delete stored files: {error}"));
        let mut files = Vec::new();
        for (stored, directory) in self.directories() {
            let found = if deletes { stored.delete(&directory) } else { stored.files(&directory) };
            files.extend(found.map_err(failed)?.iter().map(|path| path.display().to_string()));
        }
        if let Some(keep) = self.kubeadm_backups {
            let keep = usize::try_from(keep.0).unwrap_or_default();
            for directory in surplus(Path::new(layout::KUBEADM_BACKUPS), keep) {
                if deletes {
                    Stored::KubeadmBackup.delete(&directory).map_err(failed)?;
                }
                files.push(directory.display().to_string());
            }
        }
        let downloads = self.downloads.0.iter().map(Path::new);
        for file in downloads.filter(|file| packages::is_package(file) && file.is_file()) {
            if deletes {
                fs::remove_file(file).map_err(failed)?;
            }
            files.push(file.display().to_string());
        }
        files.sort();
        files.dedup();
        Ok(Outcome::changed(self.state == State::Absent && !files.is_empty())
            .with_output(&Found { files }))
    }
}

impl StoredFiles {
    fn directories(&self) -> impl Iterator<Item = (Stored, PathBuf)> {
        let states = self.states.iter().map(|path| (Stored::States, path.to_path_buf()));
        let snapshots = self.snapshots.0.iter();
        let snapshots = snapshots.map(|path| (Stored::Snapshots, HostPath::expanded(path).0));
        let records = self.states.iter().map(|_| (Stored::Records, record::DIRECTORY.into()));
        states.chain(records).chain(snapshots).filter(|(_, path)| !path.as_os_str().is_empty())
    }
}

/// Returns all copies of kubeadm but the latest `keep` of each kind; none if that is 0.
fn surplus(directory: &Path, keep: usize) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut names: Vec<_> = entries
        .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
        .filter_map(|entry| entry.file_name().into_string().ok())
        .collect();
    names.sort();
    let mut surplus = Vec::new();
    for prefix in KUBEADM_PREFIXES {
        let copies = names.iter().filter(|name| name.strip_prefix(prefix).is_some_and(is_time));
        let copies: Vec<_> = copies.collect();
        let count = if keep == 0 { 0 } else { copies.len().saturating_sub(keep) };
        surplus.extend(copies.into_iter().take(count).map(|name| directory.join(name)));
    }
    surplus
}

/// Returns whether a text is a time as in `2026-01-31-13-59-00`.
fn is_time(text: &str) -> bool {
    let lengths =
        text.split('-').map(|part| part.chars().all(|c| c.is_ascii_digit()).then_some(part.len()));
    lengths.eq([4, 2, 2, 2, 2, 2].map(Some))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn oldest_copies_of_kubeadm_are_surplus() {
        let directory = tempfile::tempdir().expect("create temporary directory");
        for name in [
            "kubeadm-backup-etcd-2026-01-01-10-00-00",
            "kubeadm-backup-etcd-2026-01-02-10-00-00",
            "kubeadm-backup-etcd-2026-01-03-10-00-00",
            "kubeadm-backup-manifests-2026-01-01-10-00-00",
            "kubeadm-backup-etcd-0-mine",
            "kubeadm-backup-etcd",
        ] {
            fs::create_dir(directory.path().join(name)).expect("create");
        }
        let names = |keep| -> Vec<String> {
            let surplus = surplus(directory.path(), keep);
            surplus
                .iter()
                .map(|path| path.file_name().expect("a name").to_string_lossy().into_owned())
                .collect()
        };
        assert_eq!(
            names(1),
            ["kubeadm-backup-etcd-2026-01-01-10-00-00", "kubeadm-backup-etcd-2026-01-02-10-00-00"]
        );
        assert!(names(0).is_empty() && names(3).is_empty());
    }

    #[test]
    fn files_are_listed_before_they_are_deleted() {
        let directory = tempfile::tempdir().expect("create temporary directory");
        let path = |name: &str| directory.path().join(name);
        fs::create_dir(path("1.20.2")).expect("create");
        fs::write(path("1.20.2/state.json"), "").expect("write file");
        fs::write(path("restore.db"), "").expect("write file");
        fs::write(path("db"), "precious").expect("write file");
        let run = |state: &str| {
            let module: StoredFiles = serde_json::from_value(
                json!({"state": state, "states": directory.path(), "snapshots": [directory.path(), ""]}),
            )
            .expect("arguments");
            module.run(&Context::default()).expect("a result")
        };
        let listed = run("listed");
        assert_eq!(
            (listed.changed, listed.result["files"].as_array().map(Vec::len)),
            (false, Some(2))
        );
        assert!(run("absent").changed && !run("absent").changed);
        assert!(path("db").exists() && !path("1.20.2").exists() && !path("restore.db").exists());
    }
}
