//! The pods of a StatefulSet are peers, whatever its Services select: the last ready one can have the only copy of the latest writes.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use serde_json::json;

use super::allowance::Allowance;
use super::peers::{self, Peers, Wait};
use super::quorum;
use super::successor::{self, Cause, Failure};
use crate::api::unless_hidden;
use crate::objects::Object;
use crate::objects::ObjectMeta;
use crate::objects::workload::Workload;
use crate::resources::Amounts;
use crate::{Api, ApiError, CollectionPath, Pod, Query, node, placement, pod, volume};

/// Annotation that tells a later run that a drain has evicted the peers of a pod.
const LAST_MEMBER: &str = "kup-play.dev/last-member";

/// A StatefulSet with several replicas, before the first eviction of a drain.
pub(super) struct StatefulSet {
    /// `NAMESPACE/NAME`
    pub name: String,
    /// Whether no member can be ready until the uncordon. They are then evicted together, so that none is promoted in between.
    pub is_confined: bool,
    /// Whether several members are ready at once. In some sets, only the leader ever is.
    pub has_ready_peers: bool,
    /// Number of its ready members on the nodes that are drained together.
    pub drained_members: usize,
    pub replicas: usize,
    pub members: Vec<Pod>,
    /// Names of the members on those nodes that cannot be ready again before the uncordon; only in a set that can have a majority.
    pub stuck: BTreeSet<String>,
    pub query: Query,
    pub min_ready: u64,
}

impl StatefulSet {
    /// Reads the StatefulSet of a pod. The nodes of `batch` are drained together with the pod's, and a member has `time_to_start`.
    pub(super) async fn read(
        api: &Api,
        pod: &Pod,
        batch: &[String],
        time_to_start: Duration,
    ) -> Result<Option<Self>, ApiError> {
        let Some(set) = replicated_set(api, pod).await? else { return Ok(None) };
        let replicas = set.wanted_pods() as usize;
        let query = set.spec.selector.query();
        let mut members = api.all::<Pod>(Some(&pod.metadata.namespace), &query).await?;
        members
            .retain(|other| other.stateful_set().is_some() && other.workload() == pod.workload());

        let recently = Timestamp::now().checked_sub(time_to_start).unwrap_or(Timestamp::MIN);
        let is_elsewhere = |member: &Pod| match &member.spec.node_name {
            node if node.is_empty() || *node == pod.spec.node_name || member.is_ending() => false,
            node if member.is_ready() => !batch.contains(node),
            _ => member.is_created_since(recently),
        };
        let is_confined =
            !members.iter().any(is_elsewhere) && unless_hidden(are_stuck(api, &members).await)?;
        let drained: Vec<_> =
            members.iter().filter(|member| member.is_ready() && !is_elsewhere(member)).collect();

        let mut stuck = BTreeSet::new();
        if quorum::majority(replicas).is_some() && drained.len() > 1 {
            for member in &drained {
                if is_confined || unless_hidden(are_stuck(api, std::slice::from_ref(member)).await)?
                {
                    stuck.insert(member.metadata.name.clone());
                }
            }
        }

        Ok(Some(Self {
            name: pod.workload().unwrap_or_default(),
            is_confined,
            has_ready_peers: members.iter().filter(|member| member.is_ready()).count() > 1,
            drained_members: drained.len(),
            replicas,
            members,
            stuck,
            query,
            min_ready: set.spec.min_ready_seconds,
        }))
    }
}

/// Returns the StatefulSet of a pod, if that has several replicas and the account may see it. It can be that of OpenKruise.
async fn replicated_set(api: &Api, pod: &Pod) -> Result<Option<Workload>, ApiError> {
    let Some(owner) = pod.stateful_set() else { return Ok(None) };
    let all =
        CollectionPath::new(&owner.api_version, Some(&pod.metadata.namespace), "statefulsets")?;
    let set: Option<Workload> = unless_hidden(api.fetch_at(&*all.object(&owner.name)?).await)?;
    Ok(set.filter(|set| set.wanted_pods() > 1))
}

/// Returns whether no other node accepts one of the ready members and has room for it.
async fn are_stuck(api: &Api, members: &[Pod]) -> Result<bool, ApiError> {
    let mut nodes = node::all(api).await?;
    nodes.retain(|node| node.is_ready() && !node.is_cordoned());

    for member in members.iter().filter(|member| member.is_ready()) {
        let volumes = volume::for_pod(api, member).await?;
        for node in nodes.iter().filter(|node| node.name() != member.spec.node_name) {
            if placement::accepts(node, member, &volumes) && has_room(api, node, member).await? {
                return Ok(false);
            }
        }
    }
    Ok(true)
}

async fn has_room(api: &Api, node: &node::Node, pod: &Pod) -> Result<bool, ApiError> {
    let mut used = Amounts::default();
    for other in pod::on_node(api, node.name()).await? {
        if !other.is_finished() && !other.is_ending() && !pod.can_preempt(&other) {
            used.add(&other.requests());
        }
    }
    Ok(node.status.allocatable.as_ref().is_none_or(|all| all.has_room(&used, &pod.requests())))
}

/// The decision about the eviction of a member.
pub(super) enum Verdict {
    Evict,
    /// No other member stays ready or is on its way, and the drain has caused no promotion.
    Last,
    /// It waits for a peer, as this status says.
    Wait(String),
    /// It is the last ready member, and its peers have failed to return.
    Alone(Failure),
}

/// The wait of a pod for another member of its StatefulSet.
pub(super) struct Member<'a> {
    pub set: &'a StatefulSet,
    pod: &'a Pod,
    /// Its time for a peer, since it is the only ready member.
    allowance: Option<Allowance>,
    /// Last time at which a peer was coming.
    coming: Option<Instant>,
    /// Whether a drain has evicted its ready peers.
    is_left_alone: bool,
}

impl<'a> Member<'a> {
    pub(super) fn new(set: &'a StatefulSet, pod: &'a Pod) -> Self {
        Self { set, pod, allowance: None, coming: None, is_left_alone: pod.was_last_member() }
    }

    /// Looks at the other members. `had_peers` tells whether the run has seen several ready ones, `elapsed` is the age of the drain,
    /// and `allowance` the time for a wait that begins now.
    pub(super) async fn judge(
        &mut self,
        api: &Api,
        had_peers: bool,
        elapsed: Duration,
        allowance: Allowance,
    ) -> Result<Verdict, ApiError> {
        if self.set.is_confined && !self.is_left_alone {
            return Ok(Verdict::Last);
        }
        let limit = self.allowance.as_ref().unwrap_or(&allowance).limit();
        let limit = if had_peers || self.is_left_alone { Duration::MAX } else { limit };
        let (is_ready, peers) =
            peers::look_at_members(api, self.pod, &self.set.query, Wait { limit, elapsed }).await?;

        // A member can be unready for a moment while it is promoted, so a wait that has begun goes on.
        let is_idle = !is_ready && self.allowance.is_none();
        if is_idle || matches!(peers, Peers::Ready(seconds) if seconds >= self.set.min_ready) {
            self.allowance = None;
            return Ok(Verdict::Evict);
        }

        let has_ready_peer = matches!(peers, Peers::Ready(_));
        if had_peers && !has_ready_peer && !self.is_left_alone {
            self.is_left_alone = true;
            self.mark(api).await;
        }
        let failure = Failure::from_peers(&peers);
        let is_coming = self.is_peer_coming(api, &peers, failure.as_ref()).await?;

        let allowance = self.allowance.get_or_insert(allowance);
        allowance.update(api, &self.set.query).await?;
        if is_coming && !allowance.has_expired() {
            let name = &self.set.name;
            let status =
                format!("is the last ready pod of StatefulSet {name}, and waits for another");
            return Ok(Verdict::Wait(allowance.explain(&status)));
        }

        let seconds = allowance.limit().as_secs();
        Ok(match failure {
            _ if !is_ready || has_ready_peer => Verdict::Evict,
            _ if !self.is_left_alone => Verdict::Last,
            Some(failure) if failure.cause == Cause::Passing => {
                Verdict::Alone(Failure { cause: Cause::Lasting, ..failure })
            }
            Some(failure) => Verdict::Alone(failure),
            None if is_coming => Verdict::Alone(Failure {
                reason: format!("is not ready after {seconds} seconds (drain_replacement_timeout)"),
                cause: Cause::Lasting,
            }),
            None => Verdict::Last,
        })
    }

    async fn is_peer_coming(
        &mut self,
        api: &Api,
        peers: &Peers,
        failure: Option<&Failure>,
    ) -> Result<bool, ApiError> {
        // An evicted member is missing until its controller creates it again, unless somebody has scaled the set down.
        let is_missing = self.is_left_alone && matches!(peers, Peers::None | Peers::Stuck(_));
        if *peers >= Peers::Starting || is_missing && replicated_set(api, self.pod).await?.is_some()
        {
            self.coming = Some(Instant::now());
        }

        let doubt = successor::doubt(failure.is_some_and(Failure::is_lasting));
        Ok(self.coming.is_some_and(|seen| seen.elapsed() < doubt))
    }

    /// Annotates the pod. A policy can forbid that, and this run protects the pod nevertheless.
    async fn mark(&self, api: &Api) {
        let ObjectMeta { namespace, name, uid, .. } = &self.pod.metadata;
        let patch = json!({"metadata": {"uid": uid, "annotations": {LAST_MEMBER: "true"}}});
        let api = api.clone().with_patience(successor::PAUSE);
        let marked = async { api.merge(&Pod::path(namespace, name)?, &patch).await };
        if let Err(error) = marked.await {
            tracing::debug!(%error, name, "cannot annotate the last member of a StatefulSet");
        }
    }
}
