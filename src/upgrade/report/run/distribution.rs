//! The part of a report that says where the drains have left the pods.

use super::RunReport;
use crate::upgrade::precheck::few;

impl RunReport {
    /// Describes the fullest node, and the Deployments whose replicas the run has gathered on one node.
    pub(super) fn distribution_lines(&self) -> Vec<String> {
        let seen = self.services.as_ref().map(|services| &services.distributions[..]);
        let Some([before, .., after]) = seen else { return Vec::new() };
        let mut lines = Vec::new();

        if let Some((node, count)) = after.pods.iter().max_by_key(|(_, count)| **count) {
            let earlier = before.pods.get(node).unwrap_or(&0);
            let all: usize = after.pods.values().sum();
            if count > earlier {
                lines.push(format!("the fullest node is {node}, with {count} of {all} movable pods; it had {earlier}"));
            }
        }

        let gathered =
            after.gathered.iter().filter(|(name, _)| !before.gathered.contains_key(*name));
        let gathered: Vec<_> = gathered.map(|(name, node)| format!("{name} on {node}")).collect();
        if !gathered.is_empty() {
            lines.push(format!("all replicas now share one node: {}", few(gathered)));
        }
        lines
    }
}
