//! The record of a run for other people: on the cluster lock while it works, and afterwards on a Lease that nobody
//! holds. That needs no further rights, and no export contains it.

use std::time::Instant;

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::data_format::{self, FORMAT_ANNOTATION};
use crate::lease::{self, CLUSTER_LOCK, Holder, Observer};
use crate::{Api, ApiError, ObjectPath};

static LAST_RUN: ObjectPath = ObjectPath::fixed(
    "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kup-play-last-run",
);

const ANNOTATION: &str = "kup-play.dev/run";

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
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum End {
    Finished,
    Stopped,
    /// It has failed or was interrupted.
    Unfinished,
}

impl RunRecord {
    fn from_lease(lease: &Json) -> Result<Option<Self>, ApiError> {
        data_format::check(lease)?;
        let text = lease["metadata"]["annotations"][ANNOTATION].as_str();
        Ok(text.and_then(|text| serde_json::from_str(text).ok()))
    }

    pub async fn announce(&self, api: &Api) -> Result<(), ApiError> {
        let patch = json!({"metadata": {"annotations": {ANNOTATION: json!(self).to_string()}}});
        api.merge(&CLUSTER_LOCK.path, &patch).await.map(drop)
    }

    pub async fn store(&self, api: &Api) -> Result<(), ApiError> {
        // A record in a later format stays as it is.
        Self::last(api).await?;
        let annotations =
            json!({ANNOTATION: json!(self).to_string(), FORMAT_ANNOTATION: data_format::version()});
        let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
            "metadata": {"name": "kup-play-last-run", "namespace": "kube-system", "annotations": annotations}});
        api.apply(&LAST_RUN, &lease, false).await.map(drop)
    }

    pub async fn last(api: &Api) -> Result<Option<Self>, ApiError> {
        Self::from_lease(&api.get_opt(&LAST_RUN).await?.unwrap_or_default())
    }

    /// Returns the holder of the cluster lock. Its record is empty if it has not announced one.
    pub async fn current(
        api: &Api,
        observer: &mut Observer,
    ) -> Result<Option<(Holder, Self)>, ApiError> {
        let lease = api.get_opt(&CLUSTER_LOCK.path).await?.unwrap_or_default();
        let Some(holder) = lease::holder(&lease, observer.observe(&lease, Instant::now())) else {
            return Ok(None);
        };
        let record = Self::from_lease(&lease)?.filter(|record| record.holder == holder.identity);
        let record = Self { holder: holder.identity.clone(), ..record.unwrap_or_default() };
        Ok(Some((holder, record)))
    }
}
