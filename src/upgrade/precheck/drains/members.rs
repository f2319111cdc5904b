//! Databases that a drain leaves without a ready member, so that they lose their data or their latest writes.

use std::collections::{BTreeMap, BTreeSet};

use super::evicted::drained;
use super::room::Room;
use super::scheduling::{Places, Scheduler, fits};
use crate::kubernetes::Pod;
use crate::kubernetes::drain::stores;
use crate::upgrade::precheck::finding::{Finding, Id, few};
use crate::upgrade::precheck::input::{Cluster, World};

/// A database whose ready members are all on nodes that are drained together.
pub(super) struct Exposed {
    nodes: String,
    cause: Cause,
}

#[derive(Clone, Copy, PartialEq)]
enum Cause {
    /// Only one member is ready.
    OneReady,
    /// The drains wait for no replacement.
    NoHandover,
    /// No other node accepts a member and has room for it. The drain sees that, and evicts them together.
    Confined,
    /// Other pods keep the members from the remaining nodes, which the drain sees only after it has evicted one.
    Repelled,
}

impl Exposed {
    /// Describes why no member stays ready.
    pub(super) fn reason(&self) -> String {
        let nodes = &self.nodes;
        match self.cause {
            Cause::OneReady => format!("its only ready pod is on {nodes}"),
            Cause::NoHandover => format!("its pods are all on {nodes}, and are evicted at once"),
            Cause::Confined | Cause::Repelled => {
                format!("its pods are all on {nodes}, and no other node can take one")
            }
        }
    }
}

/// Reports the StatefulSets on volumes whose last pod could be promoted before its eviction.
pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let is_on_volumes = |pod: &Pod| {
        pod.stateful_set().is_some()
            && stores::can_have_writes(pod)
            && stores::in_empty_dir(pod).is_none()
    };
    let found = exposed(world, cluster, is_on_volumes).into_iter();
    let findings =
        found.filter(|(_, exposed)| exposed.cause == Cause::Repelled).map(|(name, exposed)| {
            let evidence = format!(
                "{}: the last one is evicted with the writes that no peer has received",
                exposed.reason()
            );
            Finding::loss(Id::DatabaseLastPod, name, evidence)
                .fix_or_accept("add a node for its pods, or move one of them to another node")
        });
    findings.collect()
}

/// Returns the workloads of which a drain leaves no member ready, by name.
pub(super) fn exposed(
    world: &World,
    cluster: &Cluster,
    is_member: impl Fn(&Pod) -> bool,
) -> BTreeMap<String, Exposed> {
    let mut sets: BTreeMap<String, Vec<&Pod>> = BTreeMap::new();
    for pod in cluster.pods.iter().filter(|pod| pod.is_available() && is_member(pod)) {
        if let Some(workload) = pod.workload() {
            sets.entry(workload).or_default().push(pod);
        }
    }
    if sets.is_empty() {
        return BTreeMap::new();
    }

    let (scheduler, room) = (Scheduler::new(cluster), Room::new(cluster));
    let mut found = BTreeMap::new();
    for batch in &world.plan.batches {
        let nodes = drained(world, cluster, batch);
        let is_drained = |pod: &&Pod| nodes.contains(&pod.spec.node_name);
        let together: Vec<_> =
            sets.iter().filter(|(_, pods)| pods.iter().all(is_drained)).collect();
        if together.is_empty() {
            continue;
        }

        let places = scheduler.places(&nodes);
        let pending = room.place(&places, &scheduler.evicted(&nodes)).pending;
        let finds_no_node = |pod: &&Pod| {
            !places.has_node_for(pod) || pending.iter().any(|other| std::ptr::eq(*other, *pod))
        };
        for (workload, members) in together {
            let cause = if members.len() == 1 {
                Cause::OneReady
            } else if !world.plan.drain.hands_over {
                Cause::NoHandover
            } else if members.iter().all(|pod| is_confined(cluster, &room, &places, pod)) {
                Cause::Confined
            } else if members.iter().all(finds_no_node) {
                Cause::Repelled
            } else {
                continue;
            };
            let nodes: BTreeSet<_> = members.iter().map(|pod| &pod.spec.node_name).collect();
            found.insert(workload.clone(), Exposed { nodes: few(nodes), cause });
        }
    }
    found
}

fn is_confined(cluster: &Cluster, room: &Room<'_>, places: &Places<'_, '_>, pod: &Pod) -> bool {
    let mut others = places
        .all_nodes()
        .filter(|(node, is_drained)| !is_drained && node.is_ready() && !node.is_cordoned());
    !others.any(|(node, _)| fits(cluster, pod, node)) || room.is_lacking(places, pod)
}
