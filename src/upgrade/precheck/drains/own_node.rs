//! The node of the pod in which kup-play runs. Before its drain, the run has to move to another one.

use crate::kubernetes::Node;
use crate::kubernetes::drain::OWN_NODE;
use crate::upgrade::precheck::finding::{Finding, Id};
use crate::upgrade::precheck::input::{Cluster, World};

/// Taints that the operator's Jobs tolerate.
const TOLERATED: [&str; 2] =
    ["node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master"];

pub(in crate::upgrade::precheck) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let Ok(own) = std::env::var(OWN_NODE) else { return Vec::new() };
    // A soak drains no node, but its second step does.
    let is_drained = world.upgrade().is_some_and(|plan| plan.hosts.contains(&own));
    Vec::from_iter(finding(&own, &cluster.nodes).filter(|_| is_drained))
}

fn finding(own: &str, nodes: &[Node]) -> Option<Finding> {
    let accepts_job = |node: &Node| {
        let mut taints = node.spec.taints.iter().filter(|taint| taint.effect != "PreferNoSchedule");
        node.is_ready()
            && !node.is_cordoned()
            && taints.all(|taint| TOLERATED.contains(&&*taint.key))
    };
    if nodes.iter().any(|node| node.name() != own && accepts_job(node)) {
        return None;
    }

    let evidence =
        "kup-play runs in a pod on this node, and no other node can take that while it is drained";
    Some(
        Finding::error(Id::OwnNodeOnly, own, evidence)
            .fix("run kup-play upgrade outside of the cluster, or add a node"),
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn run_needs_another_node_that_accepts_its_pod() {
        let node = |name: &str, taint: &str| -> Node {
            let node = json!({"metadata": {"name": name}, "spec": {"taints": [{"key": taint, "effect": "NoSchedule"}]},
                "status": {"conditions": [{"type": "Ready", "status": "True"}]}});
            serde_json::from_value(node).expect("a node")
        };
        let own = node("w1", TOLERATED[0]);

        assert!(finding("w1", std::slice::from_ref(&own)).is_some());
        assert!(finding("w1", &[own.clone(), node("w2", "gpu")]).is_some());
        assert_eq!(finding("w1", &[own, node("cp1", TOLERATED[0])]), None);
    }
}
