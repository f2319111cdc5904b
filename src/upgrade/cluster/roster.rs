//! The cluster before a restore of etcd. A snapshot has the Nodes of its own time, so only the API can tell which ones exist now.

use std::time::Duration;

use jiff::Timestamp;

use super::Clusters;
use crate::actions::{Context, Session};
use crate::kubernetes::cluster::uid as cluster_uid;
use crate::kubernetes::health::Reach;
use crate::kubernetes::{Api, ApiError, Node, node};
use crate::upgrade::run::BeforeRestore;
use kup_node::edits::record::FORMAT;
use kup_node::roster_host::{Roster, RosterHost, SavedNode, SavedTaint};

/// Time for an answer of the API, which may be the reason for the restore.
const PATIENCE: Duration = Duration::from_secs(20);

/// Returns the observations of a run from before its restore, with newer ones as far as there are any.
pub(crate) fn updated(session: &Session, roster: Option<Roster>, reach: Reach) -> BeforeRestore {
    let earlier = Clusters::from_session(session).run().before_restore.clone().unwrap_or_default();
    BeforeRestore {
        roster: roster.or_else(|| earlier.roster.clone()),
        reach: if reach.is_empty() { earlier.reach.clone() } else { reach },
    }
}

/// Returns a client if the API is ready.
pub(crate) async fn ready_api(context: &Context) -> Option<Api> {
    super::is_up(context, &context.access).await.ok()?;
    super::api(context).await.ok()
}

/// Reads the Nodes of the cluster. After an interrupted restore, the API is down or shows the snapshot, so the record on these
/// control plane nodes comes first.
pub(crate) async fn read(context: &Context, hosts: &[String], api: Option<&Api>) -> Option<Roster> {
    let calls = hosts.iter().map(|host| (host.clone(), RosterHost::list())).collect();
    let answers = context.call_all(calls).await.into_iter();
    let stored = answers.filter_map(|(_, listed)| listed.ok()?.roster);

    match stored.max_by_key(|roster| roster.at) {
        Some(stored) => Some(stored),
        None => tokio::time::timeout(PATIENCE, from_api(api?)).await.ok()?.ok(),
    }
}

/// Returns the Nodes from before the run's restore. Those of another cluster do not count: an etcd that has lost its data
/// starts an empty one, whose API shows all nodes as gone.
pub(crate) async fn remembered(session: &Session, api: &Api) -> Result<Option<Roster>, ApiError> {
    let before = Clusters::from_session(session).run().before_restore.clone();
    let Some(roster) = before.and_then(|before| before.roster.clone()) else { return Ok(None) };
    Ok((roster.cluster == cluster_uid(api).await?).then_some(roster))
}

async fn from_api(api: &Api) -> Result<Roster, ApiError> {
    let (cluster, nodes) = tokio::try_join!(cluster_uid(api), node::all(api))?;
    let nodes = nodes.iter().map(|node| (node.name().to_owned(), saved(node))).collect();
    Ok(Roster { format: FORMAT, at: Timestamp::now(), cluster, nodes })
}

pub(crate) fn saved(node: &Node) -> SavedNode {
    let taints = node.lasting_taints().map(|taint| SavedTaint {
        key: taint.key.clone(),
        value: taint.value.clone(),
        effect: taint.effect.clone(),
    });
    SavedNode {
        uid: node.metadata.uid.clone(),
        created: node.metadata.creation_timestamp,
        is_ready: node.is_ready(),
        labels: node.labels().map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
        annotations: node.metadata.annotations.clone(),
        taints: taints.collect(),
        is_cordoned: node.is_cordoned(),
        pod_cidrs: node.spec.pod_cidrs.clone(),
        provider_id: node.spec.provider_id.clone(),
    }
}
