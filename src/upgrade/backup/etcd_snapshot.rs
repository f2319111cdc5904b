//! Module `etcd_snapshot`: takes a snapshot on the host and optionally copies it to this machine,
//! or restores one on the host.

use kup_host::paths;
use std::path::Path;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use sha2::Sha256;

use super::snapshot_file::SnapshotFile;
use crate::actions::{
    Action, Context, Declaration, Error, Failure, Milestone, Outcome, fetch, output,
};
use kup_host::module_utils::args::Flag;
use kup_host::module_utils::files::digest_of;
use kup_host::module_utils::{Module, Needs, Protection, SchemaOf, needs_nothing};
use kup_node::etcd_snapshot::Snapshot;

/// Takes, verifies, copies and restores snapshots of etcd.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct EtcdSnapshot {
    /// Operation to perform.
    state: State,
    /// Destination on this machine, required for the state copied. The file has mode 0600; its
    /// SHA-256 checksum is stored next to it in a file with the suffix `.sha256`, and git ignores both. Only a snapshot of
    /// the same cluster and version is replaced; any other file is kept as `TIME-NAME`.
    dest: Option<String>,
    /// Path of the snapshot on the host, for the states checked and restored.
    path: Option<String>,
    /// Tag of the etcd image that will run after the restore, for the state checked, which then fails
    /// if the host has no program for the restore. Empty: the tag in etcd's manifest.
    image_tag: Option<String>,
    /// Expected SHA-256 checksum of the snapshot, for the states checked and restored.
    sha256: Option<String>,
    /// Directory for snapshots on the host. Default: `/var/backups/kup-play`.
    folder: Option<String>,
    /// URL of the etcd member to query. Default: the address in the manifest of etcd.
    endpoint: Option<String>,
    /// Directory with the certificates of etcd. Default: the directory in the manifest of etcd.
    pki: Option<String>,
    /// Number of snapshots to keep on the host; older ones are deleted. Default: all are kept.
    keep: Option<Json>,
    /// All members of the restored cluster, each as `NAME=URL`, for the state restored.
    initial_cluster: Option<Json>,
    /// Token that no previous cluster has used, for the state restored.
    initial_cluster_token: Option<String>,
    /// Minimum revision of the store, for the states restored and advanced.
    revision: Option<Json>,
    /// For the state checked: fail unless the host's API server has each key with which objects are encrypted. Default: false.
    keys: Option<Flag>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    /// Take and verify a snapshot on the host.
    #[default]
    Saved,
    /// Verify an existing snapshot.
    Checked,
    /// Take and verify a snapshot, and copy it to this machine.
    Copied,
    /// Replace the data of the member, and keep a copy next to it. etcd must be stopped.
    Restored,
    /// Write to the store until its revision exceeds `revision`, if the restore tool could not
    /// raise revisions. Clients with a watch then read all data again.
    Advanced,
}

/// A snapshot whose copy a host has verified.
pub(crate) struct CheckedSnapshot {
    pub sha256: String,
}

impl Action for EtcdSnapshot {
    const DECLARATION: Declaration = kup_node::etcd_snapshot::EtcdSnapshot::DECLARATION;
    const NEEDS: Needs<Self> = needs_nothing();
    const RESULTS: &'static [SchemaOf] = kup_node::etcd_snapshot::EtcdSnapshot::RESULTS;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let dest = match (self.state, &self.dest) {
            (State::Copied, Some(dest)) => Some(paths::expand_home(dest)),
            (State::Copied, None) => {
                return Err(Error::failed("state copied requires dest, a path on this machine"));
            }
            (_, _) => None,
        };
        let outcome = context.module("etcd_snapshot", self.arguments(), Vec::new()).await?;
        let Some(dest) = dest.filter(|_| !context.check) else {
            let checked = self.sha256.filter(|_| self.state == State::Checked);
            return Ok(outcome.with_proofs(checked.map(|sha256| CheckedSnapshot { sha256 }.into())));
        };
        let Snapshot { path: source, sha256, revision, .. } = output::parse(&outcome.result)?;
        let failed = |error: std::io::Error| {
            Error::failed(format!("cannot write {} on this machine: {error}", dest.display()))
        };
        let download = SnapshotFile(&dest).prepare().map_err(failed)?;
        fetch::download(context, Path::new(&source), &download).await?;
        let copied = digest_of::<Sha256>(&download).map_err(failed)?;
        if copied != sha256 {
            return Err(Failure::new(format!(
                "{} is corrupt: its SHA-256 is {copied}, but the snapshot has {sha256}",
                dest.display()
            ))
            .into());
        }
        if let Some(kept) = SnapshotFile(&dest).store(download, &sha256).map_err(failed)? {
            context.urgent(format!("the earlier {} is kept as {}", dest.display(), kept.display()));
        }
        let backup = Milestone::Backup {
            directory: dest.parent().unwrap_or(&dest).display().to_string(),
            sha256: Some(sha256),
            revision: revision.try_into().ok(),
        };
        Ok(outcome
            .with_milestones([backup])
            .with("dest", dest.display().to_string())
            .proving(Protection::Snapshot.done()))
    }
}

impl EtcdSnapshot {
    /// Takes a snapshot on the task's host, and moves it to this machine.
    pub(super) async fn move_to(context: &Context, dest: &Path) -> Result<(), Error> {
        let copy = Self {
            state: State::Copied,
            dest: Some(dest.display().to_string()),
            ..Self::default()
        };
        let Snapshot { path, .. } = output::parse(&copy.run(context).await?.result)?;
        let removal = [("path".to_owned(), json!(path)), ("state".to_owned(), json!("absent"))];
        context.module("file", Map::from_iter(removal), Vec::new()).await.map(drop)
    }

    /// Takes a snapshot that stays on a host.
    pub(super) async fn save_on(
        context: &Context,
        host: &str,
        keep: Option<i64>,
    ) -> Result<Snapshot, Error> {
        let save = Self { keep: keep.map(Json::from), ..Self::default() };
        let request = context.request(Self::DECLARATION.name, save.arguments());
        output::parse(&context.other_host(host)?.call(request, Vec::new()).await??.result)
    }

    /// Returns the arguments of the host module.
    fn arguments(&self) -> Map<String, Json> {
        let state = match self.state {
            State::Copied | State::Saved => "saved",
            State::Checked => "checked",
            State::Restored => "restored",
            State::Advanced => "advanced",
        };
        let given = [
            ("path", self.path.clone().map(Json::from)),
            ("image_tag", self.image_tag.clone().map(Json::from)),
            ("sha256", self.sha256.clone().map(Json::from)),
            ("folder", self.folder.clone().map(Json::from)),
            ("endpoint", self.endpoint.clone().map(Json::from)),
            ("pki", self.pki.clone().map(Json::from)),
            ("keep", self.keep.clone()),
            ("initial_cluster", self.initial_cluster.clone()),
            ("initial_cluster_token", self.initial_cluster_token.clone().map(Json::from)),
            ("revision", self.revision.clone()),
            ("keys", self.keys.map(|keys| keys.0.into())),
        ];
        let given = given.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?)));
        given.chain([("state".to_owned(), json!(state))]).collect()
    }
}
