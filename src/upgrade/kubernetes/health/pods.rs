//! Pods whose readiness says nothing about a change: those on dead nodes, and those that keep crashing.

use std::collections::BTreeMap;

use futures::future::try_join_all;
use jiff::Timestamp;
use serde::Deserialize;

use crate::pod::{self, Metadata, Status};
use crate::{Api, ApiError, Pod, Query, node};

/// Number of dead nodes up to which the pods of each are listed, instead of all pods.
const FEW_NODES: usize = 20;

/// A pod without its spec, which takes most of the memory.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Brief {
    metadata: Metadata,
    status: Status,
}

/// Counts the unready pods that each DaemonSet wants on nodes that are not Ready, or that stay cordoned for their test.
pub(super) async fn on_dead_nodes(api: &Api) -> Result<BTreeMap<String, i64>, ApiError> {
    let mut dead = match node::all(api).await {
        Err(error) if error.is_hidden() => Vec::new(),
        nodes => nodes?,
    };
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
pub(super) async fn unstable(api: &Api) -> Result<BTreeMap<String, i64>, ApiError> {
    let now = Timestamp::now();
    let all = match api.list_as::<Brief>(&pod::ALL, &Query::default()).await {
        Err(error) if error.is_hidden() => Vec::new(),
        all => all?,
    };

    let pods = all.into_iter().map(|Brief { metadata, status }| Pod {
        metadata,
        status,
        ..Pod::default()
    });
    let pods: Vec<_> = pods.filter(|pod| pod.is_available() && pod.is_unstable(now)).collect();
    Ok(count(pods.iter()))
}

fn count<'a>(pods: impl Iterator<Item = &'a Pod>) -> BTreeMap<String, i64> {
    let mut counts = BTreeMap::new();
    for workload in pods.filter_map(Pod::workload) {
        *counts.entry(workload).or_default() += 1;
    }
    counts
}
