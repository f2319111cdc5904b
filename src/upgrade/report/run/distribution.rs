//! The part of a report that says where the drains have left the pods.

use super::RunReport;
use crate::upgrade::precheck::few;

impl RunReport {
    /// Describes the node with the most pods, if it has gained some and is still in the cluster.
    pub(super) fn fullest_node(&self) -> Option<String> {
        let [before, .., after] = &self.services.as_ref()?.distributions[..] else { return None };
        let (node, count) = after.pods.iter().max_by_key(|(_, count)| **count)?;
        let earlier = before.pods.get(node).unwrap_or(&0);
        let all: usize = after.pods.values().sum();

        (count > earlier && !self.has_departed(node)).then(|| {
            format!("the fullest node is {node}: it runs {count} of the {all} pods that drains move, up from {earlier}")
        })
    }

    /// Describes the Deployments whose replicas the run has gathered on one node.
    pub(super) fn gathered_replicas(&self) -> Option<String> {
        let [before, .., after] = &self.services.as_ref()?.distributions[..] else { return None };
        let gathered =
            after.gathered.iter().filter(|(name, _)| !before.gathered.contains_key(*name));
        let gathered: Vec<_> = gathered.map(|(name, node)| format!("{name} on {node}")).collect();

        (!gathered.is_empty())
            .then(|| format!("all replicas now share one node: {}", few(gathered)))
    }
}
