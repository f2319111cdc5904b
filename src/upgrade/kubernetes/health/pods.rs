//! Pods whose readiness says nothing about a change: those on dead nodes, and those that keep crashing.

use std::collections::BTreeMap;

use futures::future::try_join_all;
use jiff::Timestamp;

use crate::api::unless_hidden;
use crate::{Api, ApiError, Pod, node, pod};

/// Number of dead nodes up to which the pods of each are listed, instead of all pods.
const FEW_NODES: usize = 20;

/// Counts the unready pods that each DaemonSet wants on nodes that are not Ready, or that stay cordoned for their test.
pub(super) async fn on_dead_nodes(api: &Api) -> Result<BTreeMap<String, i64>, ApiError> {
    let mut dead = unless_hidden(node::all(api).await)?;
    dead.retain(|node| !node.is_ready() || node.test_failure().is_some() && node.is_held());
    let pods = match dead.len() <= FEW_NODES {
        true => {
            try_join_all(dead.iter().map(|node| pod::on_node(api, node.name()))).await?.concat()
        }
        false => pod::all(api).await?,
    };

    // A DaemonSet does not count a node with a taint that its pods do not tolerate.
    let is_wanted = |pod: &Pod| {
        dead.iter().any(|node| node.name() == pod.spec.node_name && pod.tolerates_all(node))
    };
    let absent =
        pods.iter().filter(|pod| pod.is_of_daemon_set() && !pod.is_ready() && is_wanted(pod));
    Ok(count(absent))
}

/// Counts the pods of each workload that are ready now, but keep crashing.
pub(super) fn unstable(pods: &[Pod], now: Timestamp) -> BTreeMap<String, i64> {
    count(pods.iter().filter(|pod| pod.is_available() && keeps_crashing(pod, now)))
}

pub(super) fn keeps_crashing(pod: &Pod, now: Timestamp) -> bool {
    // One that crashes more often than the probation lasts would never pass it.
    pod.is_unstable(now)
        || pod.recent_crash(now).is_some_and(|crash| crash.lasted() < pod::PROBATION)
}

fn count<'a>(pods: impl Iterator<Item = &'a Pod>) -> BTreeMap<String, i64> {
    let mut counts = BTreeMap::new();
    for workload in pods.filter_map(Pod::workload) {
        *counts.entry(workload).or_default() += 1;
    }
    counts
}
