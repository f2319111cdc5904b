//! The other pods of a Service or a controller: whether one is ready, or will be.

use std::time::Duration;

use jiff::Timestamp;
use serde::Deserialize;

use crate::{Api, ApiError, CollectionPath, Pod, Query};

const CRASH_LOOP: &str = "CrashLoopBackOff";
/// Reasons of waiting containers that do not pass by themselves, nor with the eviction of another pod.
const FAILURES: [&str; 8] = [
    CRASH_LOOP,
    "ErrImagePull",
    "ImagePullBackOff",
    "ErrImageNeverPull",
    "InvalidImageName",
    "CreateContainerConfigError",
    "CreateContainerError",
    "RunContainerError",
];
/// Seconds by which the cluster's clock may be behind this machine's.
const SKEW: u64 = 60;

/// State of the other pods, from the worst to the best.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Peers {
    None,
    /// None becomes ready, for this reason, which an eviction may remove.
    Stuck(String),
    /// The scheduler has no node for one.
    Unschedulable(String),
    /// A new pod of the same controller fails, for this reason, as the next one would.
    Failing(String),
    /// It crash-loops, which can be the fault of another workload.
    Crashing(String),
    /// One has not started a container yet.
    Starting,
    /// One runs, or is being replaced.
    Coming,
    /// One has been ready for this many seconds.
    Ready(u64),
}

/// The wait for which other pods are looked at.
#[derive(Clone, Copy, Debug)]
pub(super) struct Wait {
    /// Age up to which a pod counts as starting.
    pub limit: Duration,
    /// Time since the drain began.
    pub elapsed: Duration,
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
    name: String,
    uid: String,
    creation_timestamp: String,
    deletion_timestamp: Option<String>,
    owner_references: Vec<Owner>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Owner {
    uid: String,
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
#[serde(default, rename_all = "camelCase")]
struct Condition {
    #[serde(rename = "type")]
    kind: String,
    status: String,
    reason: String,
    message: String,
    last_transition_time: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Container {
    image: String,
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

    /// Returns its state next to a pod of the controller with this UID.
    fn state(&self, wait: Wait, controller: Option<&str>) -> Peers {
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
        let mut containers =
            self.status.init_container_statuses.iter().chain(&self.status.container_statuses);
        let has_started = containers.clone().any(|own| own.state.get("waiting").is_none());
        let failure = containers.find_map(Container::failure);

        // An older pod, or one of another template, says nothing about the next one.
        let is_next = age(creation_timestamp) <= wait.elapsed.as_secs() + SKEW
            && owner_references.iter().any(|owner| Some(owner.uid.as_str()) == controller);
        if self.is_ready() {
            let since =
                self.condition("Ready").and_then(|ready| ready.last_transition_time.as_ref());
            Peers::Ready(since.map_or(u64::MAX, |time| age(time)))
        } else if let Some(Condition { message, .. }) = unschedulable {
            let cause = message.split(". ").next().unwrap_or(message);
            Peers::Unschedulable(format!("finds no node ({cause})"))
        } else if let Some(failure) = failure {
            match failure {
                Peers::Failing(reason) | Peers::Crashing(reason) if !is_next => {
                    Peers::Stuck(reason)
                }
                failure => failure,
            }
        } else if age(creation_timestamp) > wait.limit.as_secs() {
            Peers::Stuck(format!("is not ready after {} seconds", wait.limit.as_secs()))
        } else if has_started {
            Peers::Coming
        } else {
            Peers::Starting
        }
    }
}

impl Container {
    fn failure(&self) -> Option<Peers> {
        let waiting = &self.state["waiting"];
        let reason = waiting["reason"].as_str().filter(|reason| FAILURES.contains(reason))?;
        let message = waiting["message"].as_str().map(|text| format!(": {text}"));
        let kind = if reason == CRASH_LOOP { Peers::Crashing } else { Peers::Failing };
        Some(kind(format!(
            "does not start ({reason} with {}{})",
            self.image,
            message.unwrap_or_default()
        )))
    }
}

/// Returns the seconds since a time of the API.
fn age(time: &str) -> u64 {
    let since = time.parse().map(|time: Timestamp| Timestamp::now().duration_since(time));
    since.map_or(0, |since| since.as_secs().try_into().unwrap_or(0))
}

/// Returns whether a pod is one of the ready pods that the query selects, and the state of the others.
pub(super) async fn look(
    api: &Api,
    pod: &Pod,
    query: &Query,
    wait: Wait,
) -> Result<(bool, Peers), ApiError> {
    Ok(compare(pod, &list(api, pod, query).await?, wait))
}

/// Returns the same for only the pods of the pod's own controller.
pub(super) async fn look_at_members(
    api: &Api,
    pod: &Pod,
    query: &Query,
    wait: Wait,
) -> Result<(bool, Peers), ApiError> {
    Ok(compare(pod, &list_members(api, pod, query).await?, wait))
}

/// Returns whether a pod is ready, and the name and the state of each other pod of its controller.
pub(super) async fn members(
    api: &Api,
    pod: &Pod,
    query: &Query,
    wait: Wait,
) -> Result<(bool, Vec<(String, Peers)>), ApiError> {
    let all = list_members(api, pod, query).await?;
    let (own, others): (Vec<_>, Vec<_>) =
        all.iter().partition(|peer| peer.metadata.uid == pod.metadata.uid);

    let controller = pod.metadata.controller().map(|owner| owner.uid.as_str());
    let states =
        others.iter().map(|peer| (peer.metadata.name.clone(), peer.state(wait, controller)));
    Ok((own.iter().any(|own| own.is_ready()), states.collect()))
}

async fn list_members(api: &Api, pod: &Pod, query: &Query) -> Result<Vec<Peer>, ApiError> {
    let controller = pod.metadata.controller().map(|owner| &owner.uid);
    let mut all = list(api, pod, query).await?;
    all.retain(|peer| {
        peer.metadata.owner_references.iter().any(|owner| Some(&owner.uid) == controller)
    });
    Ok(all)
}

fn compare(pod: &Pod, all: &[Peer], wait: Wait) -> (bool, Peers) {
    let (own, others): (Vec<_>, Vec<_>) =
        all.iter().partition(|peer| peer.metadata.uid == pod.metadata.uid);

    let controller = pod.origin().map(|origin| origin.controller);
    let best = others.iter().map(|peer| peer.state(wait, controller.as_deref())).max();
    (own.iter().any(|own| own.is_ready()), best.unwrap_or(Peers::None))
}

/// Returns the state of the pods that a query selects in the namespace of a pod, including that one.
pub(super) async fn look_at_all(
    api: &Api,
    pod: &Pod,
    query: &Query,
    wait: Wait,
) -> Result<Peers, ApiError> {
    Ok(list(api, pod, query)
        .await?
        .iter()
        .map(|peer| peer.state(wait, None))
        .max()
        .unwrap_or(Peers::None))
}

async fn list(api: &Api, pod: &Pod, query: &Query) -> Result<Vec<Peer>, ApiError> {
    let path = CollectionPath::new("v1", Some(&pod.metadata.namespace), "pods")?;
    api.list_as(&path, query).await
}
