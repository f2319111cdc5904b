//! The other pods of a Service or a controller: whether one is ready, or will be.

use std::time::Duration;

use jiff::Timestamp;

use crate::api::unless_hidden;
use crate::objects::Condition;
use crate::pod::detail::{ContainerStatus, Period, PodDetail};
use crate::{Api, ApiError, Node, Pod, Query, node};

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
/// Seconds for which a pod waits for the agent of a node.
const AGENT_START: u64 = 120;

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

impl PodDetail {
    fn is_available(&self) -> bool {
        self.is_ready() && !self.metadata.is_ending()
    }

    fn is_new_and_barred(&self) -> bool {
        let scheduled = self.condition("PodScheduled");
        scheduled.is_some_and(|scheduled| scheduled.message.contains("taint"))
            && age(self.metadata.creation_timestamp) < AGENT_START
    }

    /// Returns its state next to a pod of the controller with this UID.
    fn state_as_peer(&self, wait: Wait, controller: Option<&str>) -> Peers {
        let metadata = &self.metadata;
        if metadata.is_ending() {
            // A StatefulSet creates the next pod when this one has ended.
            let is_replaced = metadata.controller().is_some() && age(metadata.deletion_due()) < 30;
            return if is_replaced { Peers::Coming } else { Peers::None };
        }
        if self.is_finished() {
            return Peers::None;
        }

        let unschedulable = self.condition("PodScheduled").filter(|scheduled| {
            scheduled.reason == "Unschedulable" && self.status.nominated_node_name.is_empty()
        });
        let has_started = self.statuses().any(|container| container.state.waiting.is_none());
        let failure = self.statuses().find_map(failure);

        // An older pod, or one of another template, says nothing about the next one.
        let is_next = age(metadata.creation_timestamp) <= wait.elapsed.as_secs() + SKEW
            && controller.is_some_and(|uid| metadata.is_owned_by(uid));
        if self.is_ready() {
            let since = self.condition("Ready").and_then(|ready| ready.last_transition_time);
            Peers::Ready(since.map_or(u64::MAX, |time| age(Some(time))))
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
        } else if age(metadata.creation_timestamp) > wait.limit.as_secs() {
            Peers::Stuck(format!("is not ready after {} seconds", wait.limit.as_secs()))
        } else if has_started {
            Peers::Coming
        } else {
            Peers::Starting
        }
    }
}

/// Returns the state of a peer whose container fails to start.
fn failure(container: &ContainerStatus) -> Option<Peers> {
    let waiting = container.state.waiting.as_ref();
    let Period { reason, message, .. } =
        waiting.filter(|waiting| FAILURES.contains(&waiting.reason.as_str()))?;
    let separator = if message.is_empty() { "" } else { ": " };
    let text = format!("does not start ({reason} with {}{separator}{message})", container.image);
    Some(if reason == CRASH_LOOP { Peers::Crashing(text) } else { Peers::Failing(text) })
}

/// Returns the seconds since a time of the API.
fn age(time: Option<Timestamp>) -> u64 {
    let since = time.map(|time| Timestamp::now().duration_since(time));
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
    let states = others
        .iter()
        .map(|peer| (peer.metadata.name.clone(), peer.state_as_peer(wait, controller)));
    Ok((own.iter().any(|own| own.is_available()), states.collect()))
}

async fn list_members(api: &Api, pod: &Pod, query: &Query) -> Result<Vec<PodDetail>, ApiError> {
    let controller = pod.metadata.controller().map(|owner| &owner.uid);
    let mut all = list(api, pod, query).await?;
    all.retain(|peer| controller.is_some_and(|uid| peer.metadata.is_owned_by(uid)));
    Ok(all)
}

fn compare(pod: &Pod, all: &[PodDetail], wait: Wait) -> (bool, Peers) {
    let (own, others): (Vec<_>, Vec<_>) =
        all.iter().partition(|peer| peer.metadata.uid == pod.metadata.uid);

    let controller = pod.origin().map(|origin| origin.controller);
    let best = others.iter().map(|peer| peer.state_as_peer(wait, controller.as_deref())).max();
    (own.iter().any(|own| own.is_available()), best.unwrap_or(Peers::None))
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
        .map(|peer| peer.state_as_peer(wait, None))
        .max()
        .unwrap_or(Peers::None))
}

/// Lists the pods. While a node is about to take pods again, a new one that the scheduler has refused counts as starting.
async fn list(api: &Api, pod: &Pod, query: &Query) -> Result<Vec<PodDetail>, ApiError> {
    let mut all: Vec<PodDetail> = api.all(Some(&pod.metadata.namespace), query).await?;
    if all.iter().any(PodDetail::is_new_and_barred)
        && unless_hidden(node::all(api).await)?.iter().any(is_returning)
    {
        for peer in all.iter_mut().filter(|peer| peer.is_new_and_barred()) {
            peer.status.conditions.clear();
        }
    }
    Ok(all)
}

/// Returns whether a node has a taint that ends with the start of an agent. Cilium sets one some seconds after a restart of the
/// kubelet, so the test of the node can miss it.
fn is_returning(node: &Node) -> bool {
    node.is_ready()
        && !node.is_cordoned()
        && node.spec.taints.iter().any(|taint| taint.key.ends_with("/agent-not-ready"))
}
