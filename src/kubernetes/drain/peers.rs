//! The other pods of a Service or a ReplicaSet: whether one is ready, or will be.

use std::time::Duration;

use jiff::Timestamp;
use serde::Deserialize;

use super::pod;
use crate::{Api, ApiError, CollectionPath, Query};

/// Reasons of waiting containers that do not pass by themselves.
const FAILURES: [&str; 5] = [
    "CrashLoopBackOff",
    "ImagePullBackOff",
    "ErrImageNeverPull",
    "InvalidImageName",
    "CreateContainerConfigError",
];

/// State of the other pods.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Peers {
    None,
    /// None can start, for this reason.
    Stuck(String),
    /// One is starting, or is being replaced.
    Coming,
    Ready,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Peer {
    metadata: Metadata,
    status: Status,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Metadata {
    uid: String,
    creation_timestamp: String,
    deletion_timestamp: Option<String>,
    owner_references: Vec<Owner>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Owner {
    controller: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    phase: String,
    nominated_node_name: String,
    conditions: Vec<Condition>,
    container_statuses: Vec<Container>,
    init_container_statuses: Vec<Container>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Condition {
    #[serde(rename = "type")]
    kind: String,
    status: String,
    reason: String,
    message: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Container {
    state: serde_json::Value,
}

impl Peer {
    fn condition(&self, kind: &str) -> Option<&Condition> {
        self.status.conditions.iter().find(|condition| condition.kind == kind)
    }

    fn is_ready(&self) -> bool {
        self.metadata.deletion_timestamp.is_none()
            && self.condition("Ready").is_some_and(|ready| ready.status == "True")
    }

    /// Returns its state. `limit` is the age up to which a pod counts as starting.
    fn state(&self, limit: Duration) -> Peers {
        let age = |time: &str| {
            time.parse()
                .map_or(0, |time: Timestamp| Timestamp::now().duration_since(time).as_secs())
        };
        let Metadata { creation_timestamp, deletion_timestamp, owner_references, .. } =
            &self.metadata;
        if matches!(self.status.phase.as_str(), "Succeeded" | "Failed")
            && deletion_timestamp.is_none()
        {
            return Peers::None;
        }
        if let Some(due) = deletion_timestamp {
            // A StatefulSet creates the next pod when this one has ended.
            let is_replaced = owner_references.iter().any(|owner| owner.controller);
            return if is_replaced && age(due) < 30 { Peers::Coming } else { Peers::None };
        }
        let unschedulable = self.condition("PodScheduled").filter(|scheduled| {
            scheduled.reason == "Unschedulable" && self.status.nominated_node_name.is_empty()
        });
        let containers =
            self.status.init_container_statuses.iter().chain(&self.status.container_statuses);
        let mut reasons = containers.filter_map(|it| it.state["waiting"]["reason"].as_str());
        if self.is_ready() {
            Peers::Ready
        } else if let Some(Condition { message, .. }) = unschedulable {
            Peers::Stuck(format!(
                "finds no node ({})",
                message.split(". ").next().unwrap_or(message)
            ))
        } else if let Some(reason) = reasons.find(|reason| FAILURES.contains(reason)) {
            Peers::Stuck(format!("does not start ({reason})"))
        } else if age(creation_timestamp).unsigned_abs() > limit.as_secs() {
            Peers::Stuck(format!("is not ready after {} seconds", limit.as_secs()))
        } else {
            Peers::Coming
        }
    }
}

/// Returns whether a pod is one of the ready pods that the query selects, and the state of the others.
pub(super) async fn look(
    api: &Api,
    pod: &serde_json::Value,
    query: &Query,
    limit: Duration,
) -> Result<(bool, Peers), ApiError> {
    let path = CollectionPath::new("v1", pod["metadata"]["namespace"].as_str(), "pods")?;
    let (uid, all) = (pod::uid(pod), api.list_as::<Peer>(&path, query).await?);
    let (own, others): (Vec<_>, Vec<_>) = all.iter().partition(|peer| peer.metadata.uid == uid);
    let best = others.iter().map(|peer| peer.state(limit)).max().unwrap_or(Peers::None);
    Ok((own.iter().any(|own| own.is_ready()), best))
}
