//! Confirms the roles that hosts have only from the names of their groups.

use std::collections::BTreeSet;

use super::finding::{Finding, Id};
use super::input::World;
use crate::actions::Context;
use crate::upgrade::inventory::ROLE_FROM;

/// The manifests on a host tell its role, or else the static pods that its kubelet reports.
pub(super) fn check(context: &Context, world: &World) -> Vec<Finding> {
    let (Ok(cluster), plan) = (&world.cluster, &world.plan) else { return Vec::new() };
    let reported = cluster
        .pods
        .iter()
        .filter(|pod| pod.is_mirror() && pod.metadata.name.starts_with("kube-apiserver-"));
    let found = world.facts().filter(|(_, facts)| {
        facts.manifests.iter().any(|manifest| manifest.file == "kube-apiserver.yaml")
    });
    let servers: BTreeSet<_> = reported
        .map(|pod| pod.spec.node_name.as_str())
        .chain(found.map(|(node, _)| node))
        .collect();

    let findings = plan.control_planes.iter().chain(&plan.workers).filter_map(|node| {
        let group = context
            .session
            .hosts
            .variable(plan.names.host(node), ROLE_FROM)
            .filter(|group| !group.is_undefined())?;
        let fact = match (plan.is_control_plane(node), servers.contains(node.as_str())) {
            (true, false) => "a control plane node, but it has no API server",
            (false, true) => "a worker, but it has an API server",
            _ if plan.leaves_out_worker(node)
                || cluster.nodes.iter().any(|known| known.name() == node) =>
            {
                return None;
            }
            _ => "a node, but the cluster has none of this name",
        };
        let finding = Finding::error(
            Id::NodeInOtherGroup,
            node,
            format!("its group {group} suggests {fact}"),
        );
        Some(finding.fix("name the groups of the nodes in the setting kube_groups"))
    });
    findings.collect()
}
