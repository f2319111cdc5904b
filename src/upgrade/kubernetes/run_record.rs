//! The record of a run for other people: on the cluster lock while it works, and afterwards on a Lease that nobody
//! holds. That needs no further rights, and no export contains it.

use std::time::Instant;

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::data_format::{self, FORMAT_ANNOTATION};
use crate::lease::{self, CLUSTER_LOCK, Holder, Observer};
use crate::objects::lease::Lease;
use crate::run_result::{self, RunResult};
use crate::{Api, ApiError, ObjectPath};
use kup_node::last_changes::LastChanges;

static LAST_RUN: ObjectPath = ObjectPath::fixed(
    "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kup-play-last-run",
);

static CHANGES: ObjectPath = ObjectPath::fixed(
    "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kup-play-changes",
);

const CHANGES_ANNOTATION: &str = "kup-play.dev/changes";
const ANNOTATION: &str = "kup-play.dev/run";
/// Holds the last upgrade or rollback, which other runs do not replace.
const LAST_UPGRADE: &str = "kup-play.dev/last-upgrade";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RunRecord {
    /// `user@machine RUN PID`
    pub holder: String,
    /// Name of the playbook, without its extension.
    pub procedure: String,
    pub inventory: Vec<String>,
    pub limit: Option<String>,
    /// Version that an upgrade is to reach.
    pub target: Option<String>,
    pub is_soak: bool,
    pub phase: String,
    /// The first of the hosts that the phase works on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub batch: Vec<String>,
    /// The current task, or its reason for waiting.
    pub step: String,
    pub backup: Option<String>,
    pub end: Option<End>,
    pub ended: Option<String>,
    /// Records of release 0.4.0 have none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub result: Option<RunResult>,
}

/// The runs that have ended.
#[derive(Clone, Debug, Default)]
pub struct LastRuns {
    pub any: Option<RunRecord>,
    /// The last upgrade or rollback.
    pub upgrade: Option<RunRecord>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum End {
    Finished,
    Stopped,
    /// It has failed or was interrupted.
    Unfinished,
}

/// Returns the record of the runs that have last changed the cluster. A damaged one counts as missing.
pub async fn last_changes(api: &Api) -> Result<LastChanges, ApiError> {
    let lease: Lease = api.fetch_at(&CHANGES).await?.unwrap_or_default();
    data_format::check("Lease", &lease.metadata)?;
    match lease.metadata.annotation(CHANGES_ANNOTATION).map(serde_json::from_str) {
        Some(Ok(changes)) => Ok(changes),
        Some(Err(_)) | None => Ok(LastChanges::default()),
    }
}

pub async fn store_changes(api: &Api, changes: &LastChanges) -> Result<(), ApiError> {
    let annotations = json!({CHANGES_ANNOTATION: json!(changes).to_string(), FORMAT_ANNOTATION: data_format::version()});
    let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": {"name": "kup-play-changes", "namespace": "kube-system", "annotations": annotations}});
    api.apply(&CHANGES, &lease, false).await.map(drop)
}

impl LastRuns {
    pub async fn read(api: &Api) -> Result<Self, ApiError> {
        let lease = api.fetch_at(&LAST_RUN).await?.unwrap_or_default();
        let any = RunRecord::from_lease(&lease, ANNOTATION)?;
        let upgrade = RunRecord::from_lease(&lease, LAST_UPGRADE)?;
        Ok(Self { upgrade: upgrade.or(any.clone().filter(RunRecord::changes_versions)), any })
    }
}

impl RunRecord {
    fn from_lease(lease: &Lease, annotation: &str) -> Result<Option<Self>, ApiError> {
        data_format::check("Lease", &lease.metadata)?;
        let text = lease.metadata.annotation(annotation);
        Ok(text.and_then(|text| serde_json::from_str(text).ok()))
    }

    fn changes_versions(&self) -> bool {
        match &self.result {
            Some(result) => result.work.changes_versions(),
            None => self.target.is_some() || self.procedure == "rollback",
        }
    }

    /// Returns whether it takes the place of an upgrade's record, which tells since when the cluster has its version.
    fn replaces(&self, upgrade: &Self) -> bool {
        let has_ended =
            |record: &Self, end| record.result.as_ref().is_some_and(|own| own.end == end);
        let only_confirms = has_ended(self, run_result::End::NothingToDo)
            && self.target == upgrade.target
            && upgrade.end == Some(End::Finished)
            && !has_ended(upgrade, run_result::End::Part);
        self.changes_versions() && !only_confirms
    }

    /// A run that had nothing to do leaves the backup of the same upgrade as the last one.
    fn with_backup_of(&self, upgrade: Option<&Self>) -> Self {
        let is_idle =
            self.result.as_ref().is_some_and(|own| own.end == run_result::End::NothingToDo);
        let same = upgrade.filter(|upgrade| is_idle && upgrade.target == self.target);
        let backup = self.backup.clone().or_else(|| same?.backup.clone());
        Self { backup, ..self.clone() }
    }

    pub async fn announce(&self, api: &Api) -> Result<(), ApiError> {
        let patch = json!({"metadata": {"annotations": {ANNOTATION: json!(self).to_string()}}});
        api.merge(&CLUSTER_LOCK.path, &patch).await.map(drop)
    }

    pub async fn store(&self, api: &Api) -> Result<(), ApiError> {
        // A record in a later format stays as it is.
        let last = LastRuns::read(api).await?;
        let record = self.with_backup_of(last.upgrade.as_ref());
        let mut annotations = json!({ANNOTATION: json!(record).to_string(), FORMAT_ANNOTATION: data_format::version()});
        if let Some(upgrade) = last.upgrade.filter(|upgrade| !self.replaces(upgrade)) {
            annotations[LAST_UPGRADE] = json!(upgrade).to_string().into();
        }

        let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
            "metadata": {"name": "kup-play-last-run", "namespace": "kube-system", "annotations": annotations}});
        api.apply(&LAST_RUN, &lease, false).await.map(drop)
    }

    /// Returns the holder of the cluster lock. Its record is empty if it has not announced one.
    pub async fn current(
        api: &Api,
        observer: &mut Observer,
    ) -> Result<Option<(Holder, Self)>, ApiError> {
        let lease = CLUSTER_LOCK.read(api).await?.unwrap_or_default();
        let Some(holder) = lease::holder(&lease, observer.observe(&lease, Instant::now())) else {
            return Ok(None);
        };
        let record =
            Self::from_lease(&lease, ANNOTATION)?.filter(|record| record.holder == holder.identity);
        let record = Self { holder: holder.identity.clone(), ..record.unwrap_or_default() };
        Ok(Some((holder, record)))
    }
}
