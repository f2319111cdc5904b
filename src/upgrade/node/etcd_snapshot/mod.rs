//! `etcd_snapshot`, the part that runs on the host: saves and verifies snapshots of etcd, and
//! restores a member from one.

mod restore;
mod results;
mod revision;
mod status;
mod verify;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value as Json;

use crate::deletion::is_snapshot;
use crate::etcd::data::free_space;
use crate::etcd::tool::Tool;
use crate::etcd::{Client, Contents, LocalMember};
use crate::image::Image;
use crate::layout::Root;
use crate::node_files::create_private_directory;
use crate::profile::Profile;
use crate::room::Watched;
use kup_host::module_utils::args::{Flag, Number};
use kup_host::module_utils::files::cannot;
use kup_host::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Needs, Outcome, Part,
    Protection, Provider, Repeat, SchemaOf, hinted, needs_nothing,
};
use restore::{Restore, cluster_text};
pub use results::Snapshot;
use results::{Checked, Preview, Saved};
use status::Status;
pub use verify::verify;

/// Prefix of snapshot names.
const PREFIX: &str = "etcd-snapshot-";
/// Required free space, as a multiple of the database size.
const HEADROOM: u64 = 2;

/// Saves, verifies or restores a snapshot of etcd.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EtcdSnapshot {
    /// Action: `saved` creates a snapshot, `checked` verifies one, `restored` restores the local
    /// member from one, and `advanced` raises the store's revision after a restore.
    state: State,
    /// Path of the snapshot to verify or to restore.
    path: Option<PathBuf>,
    /// Image tag of the etcd version that will run after the restore, for state `checked`, which then
    /// fails if this host has no program or no space for the restore. Empty: the tag in etcd's manifest.
    image_tag: Option<String>,
    /// Expected SHA-256 of the snapshot file.
    sha256: Option<String>,
    /// Directory for snapshots on the managed host. Default: `/var/backups/kup-play`.
    #[serde(default = "backup_folder")]
    folder: PathBuf,
    /// Client URL of the member. Default: the one in etcd's manifest.
    endpoint: Option<String>,
    /// Directory of etcd's certificates. Default: the one in etcd's manifest.
    pki: Option<PathBuf>,
    /// Number of snapshots to keep in the directory; older ones are removed. Default: all.
    keep: Option<Number>,
    /// Members of the restored cluster as `NAME=PEER_URL`, in a list or separated by commas. Must
    /// be the same on all members.
    initial_cluster: Option<Json>,
    /// Token of the restored cluster, which must be new so that its members cannot join those of
    /// the previous cluster. A member that was already restored with this token is left unchanged.
    initial_cluster_token: Option<String>,
    /// Revision of the store before the restore, for state `advanced`. For state `restored`, the lowest revision that the
    /// restored store gets, if the tool can raise it.
    revision: Option<Number>,
    /// For state `checked`: fail unless the API server of this host has each key with which objects are encrypted.
    /// Default: false.
    #[serde(default)]
    keys: Flag,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    Saved,
    Checked,
    /// The member has the data of the snapshot. Its previous data is kept next to it.
    Restored,
    /// The store is past `revision`, and all earlier revisions are compacted.
    Advanced,
}

fn backup_folder() -> PathBuf {
    PathBuf::from("/var/backups/kup-play")
}

impl Module for EtcdSnapshot {
    const DECLARATION: Declaration = Declaration::new(
        "etcd_snapshot",
        Repeat::Converges,
        Locking::TakesUnless(&["checked"]),
        ClusterEffect::Changes,
    )
    .with_part(Part::Backup)
    .providing(Protection::Snapshot, Provider::State(&["copied"]));
    const NEEDS: Needs<Self> = needs_nothing();
    const RESULTS: &'static [SchemaOf] = results::ALL;

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        match self.state {
            State::Saved => self.save(context),
            State::Checked => self.check(context),
            State::Restored => self.restore(context),
            State::Advanced => {
                let revision = self.revision.ok_or_else(|| {
                    Failure::new(
                        "state advanced requires revision, the revision before the restore",
                    )
                })?;
                revision::advance(&self.member(context), revision.0, context)
            }
        }
    }
}

impl EtcdSnapshot {
    fn member(&self, context: &Context) -> LocalMember {
        LocalMember::find(context, Root::HOST, self.endpoint.clone(), self.pki.clone())
    }

    fn path(&self) -> Result<&Path, Failure> {
        self.path
            .as_deref()
            .ok_or_else(|| Failure::new("this state requires path, the path of a snapshot"))
    }

    /// Verifies a snapshot, and that it can be restored; etcd need not be running.
    fn check(&self, context: &Context) -> Result<Outcome, Failure> {
        let (path, mut member) = (self.path()?, self.member(context));
        if let Some(tag) = self.image_tag.as_deref().filter(|tag| !tag.is_empty()) {
            member.image = Image::new(&member.image).with_tag(tag);
        }
        let snapshot = describe_snapshot(path)?;
        // Whoever names an etcd wants to restore the snapshot.
        let tool = Tool::find(context, &member.image);
        let bumps = match (tool, &self.image_tag) {
            (Err(none), Some(_)) => return Err(none),
            (tool, _) => tool.is_ok_and(|tool| tool.bumps),
        };
        if self.image_tag.is_some() {
            restore::check_space(&member.data_dir, path)?;
        }

        if let Some(wanted) =
            self.sha256.as_ref().filter(|wanted| !wanted.eq_ignore_ascii_case(&snapshot.sha256))
        {
            let Snapshot { path, sha256, .. } = snapshot;
            return Err(Failure::new(format!(
                "checksum mismatch of {path}: its SHA-256 is {sha256}, not {wanted}"
            )));
        }
        if self.keys.0 {
            check_keys(path)?;
        }
        Ok(Outcome::from_output(&snapshot).with_output(&Checked { bumps }))
    }

    fn restore(&self, context: &Context) -> Result<Outcome, Failure> {
        let (Some(cluster), Some(token)) = (&self.initial_cluster, &self.initial_cluster_token)
        else {
            return Err(Failure::new(
                "state restored requires initial_cluster and initial_cluster_token, with the same \
                 values on every member",
            ));
        };
        let restore = Restore {
            snapshot: self.path()?,
            sha256: self.sha256.as_deref(),
            member: &self.member(context),
            cluster: &cluster_text(cluster)?,
            token,
            lowest: self.revision.map_or(0, |revision| revision.0),
        };
        restore.run(context)
    }

    fn save(&self, context: &Context) -> Result<Outcome, Failure> {
        let is_named = self.endpoint.is_some() || self.pki.is_some();
        let standalone = LocalMember::standalone(context, Root::HOST).filter(|_| !is_named);
        let client = Client::find(context, &standalone.unwrap_or_else(|| self.member(context)))?;
        let database = client.database_size(context)?;
        require_space(&self.folder, database, reserved(context, &self.folder))?;
        if let Some(shared) = client.shared_dir() {
            require_space(shared, database, reserved(context, shared))?;
        }
        if context.check {
            return Ok(Outcome::changed(true).with_output(&Preview { database_size: database }));
        }
        create_private_directory(&self.folder)?;
        let stamp = jiff::ZonedDateTime::now().strftime("%Y%m%dT%H%M%S%z").to_string();
        let path = self.folder.join(format!("{PREFIX}{stamp}.db"));
        let partial = path.with_extension("part");
        let saved = client.save(context, &partial).and_then(|()| {
            fs::set_permissions(&partial, fs::Permissions::from_mode(0o600))
                .map_err(|error| cannot("set the permissions of", &partial, &error))?;
            describe_snapshot(&partial)
        });
        let snapshot = match saved {
            Ok(snapshot) => snapshot,
            Err(failure) => {
                // Removes the incomplete snapshot, and the partial file of etcdctl.
                let _ = fs::remove_file(&partial);
                let _ = fs::remove_file(self.folder.join(format!("{}.part", partial.display())));
                return Err(failure);
            }
        };
        fs::rename(&partial, &path).map_err(|error| cannot("create", &path, &error))?;
        let removed = self.remove_old()?;
        let snapshot = Snapshot { path: path.display().to_string(), ..snapshot };
        Ok(Outcome::changed(true).with_output(&snapshot).with_output(&Saved { removed }))
    }

    /// Removes the oldest snapshots beyond `keep`. Their names sort by time.
    fn remove_old(&self) -> Result<Vec<String>, Failure> {
        let Some(keep) = self.keep.and_then(|keep| usize::try_from(keep.0).ok()).filter(|n| *n > 0)
        else {
            return Ok(Vec::new());
        };
        let entries =
            fs::read_dir(&self.folder).map_err(|error| cannot("read", &self.folder, &error))?;
        let mut ours: Vec<_> = entries
            .flatten()
            .map(|entry| entry.path())
            .filter(|path| {
                let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
                is_snapshot(name) && name.ends_with(".db")
            })
            .collect();
        ours.sort();
        let surplus = ours.len().saturating_sub(keep);
        let mut removed = Vec::new();
        for path in ours.into_iter().take(surplus) {
            fs::remove_file(&path).map_err(|error| cannot("remove", &path, &error))?;
            removed.push(path.display().to_string());
        }
        Ok(removed)
    }
}

fn check_keys(snapshot: &Path) -> Result<(), Failure> {
    let own = Profile::from_host();
    let missing: Vec<_> = Contents::read(snapshot)?.keys.difference(&own.keys).cloned().collect();
    if missing.is_empty() || !own.is_control_plane() {
        return Ok(());
    }
    Err(hinted!(
        "cannot restore the snapshot: it has objects that are encrypted with {}, which the API server of this host lacks", missing.join(", ");
        hint: "add that key to the file in --encryption-provider-config on each control plane node"
    ))
}

/// Verifies a snapshot, and returns its checksum and status.
fn describe_snapshot(path: &Path) -> Result<Snapshot, Failure> {
    let sha256 = verify::verify(path)?;
    let Status { hash, revision, total_keys } = Status::read(path)?;
    let size = fs::metadata(path).map_err(|error| cannot("read", path, &error))?.len();
    Ok(Snapshot { path: path.display().to_string(), sha256, hash, revision, total_keys, size })
}

/// Returns the bytes below which the kubelet would begin to evict pods; 0 if it has begun.
fn reserved(context: &Context, dir: &Path) -> u64 {
    let disk = Watched::read(context).disk(dir);
    disk.filter(|disk| disk.reserved < disk.free).map_or(0, |disk| disk.reserved)
}

/// Checks that a directory has space for a snapshot, which leaves `reserved` bytes free.
fn require_space(dir: &Path, database: u64, reserved: u64) -> Result<(), Failure> {
    let (free, existing) = free_space(dir)?;
    if free >= (database * HEADROOM).max(reserved + database) {
        return Ok(());
    }

    let evicts = match reserved >> 20 {
        0 => String::new(),
        megabytes => format!(", and the kubelet evicts pods below {megabytes} MB"),
    };
    Err(hinted!(
        "not enough space in {}: {} MB free, but a database of {} MB requires {HEADROOM} times \
         its size{evicts}", existing.display(), free >> 20, database >> 20;
        hint: "free some space, or set another directory in `folder`"
    )
    .with("free", free)
    .with("database_size", database))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn remove_old_removes_only_own_snapshots() {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let own = |day: u8| format!("etcd-snapshot-2026010{day}T000000+0000.db");
        for name in [own(1), own(2), own(3), "etcd-snapshot-1-mine.db".to_owned()] {
            fs::write(dir.path().join(name), "").expect("write file");
        }
        let module: EtcdSnapshot =
            serde_json::from_value(json!({"state": "saved", "folder": dir.path(), "keep": 2}))
                .expect("arguments");
        assert_eq!(module.remove_old().expect("remove").len(), 1);
        assert!(!dir.path().join(own(1)).exists());
        assert!(dir.path().join("etcd-snapshot-1-mine.db").exists());
    }

    #[test]
    fn failure_reports_free_and_required_space() {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let failure =
            require_space(&dir.path().join("new"), u64::MAX / 4, 0).expect_err("must not fit");
        assert!(failure.msg.contains("MB free") && failure.result.contains_key("database_size"));
    }
}
