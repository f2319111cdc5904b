//! The nodes that a run drains, and the pods that it evicts.

use std::collections::BTreeSet;

use super::scheduling::Scheduler;
use crate::kubernetes::Pod;
use crate::upgrade::precheck::input::{Cluster, World};

/// Returns the nodes of a batch that are drained; nodes that already run the target version are
/// not.
pub(super) fn drained(world: &World, cluster: &Cluster, batch: &[String]) -> BTreeSet<String> {
    if let Some(drained) = &world.plan.drained {
        return batch.iter().filter(|host| drained.contains(*host)).cloned().collect();
    }
    let target = format!("v{}", world.target);
    let nodes = cluster.nodes.iter().filter(|node| {
        batch.iter().any(|host| host == node.name()) && node.kubelet_version() != target
    });
    nodes.map(|node| node.name().to_owned()).collect()
}

/// Returns the pods that all drains together evict.
pub(crate) fn drained_pods<'a>(world: &World, cluster: &'a Cluster) -> Vec<&'a Pod> {
    let nodes = drained(world, cluster, &world.plan.batches.concat());
    let mut pods = Scheduler::new(cluster).evicted(&nodes);
    pods.retain(|pod| !world.plan.drain.waits_for(pod));
    pods
}
