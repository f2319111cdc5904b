//! Marks the nodes that wait for their upgrade.

use futures::{StreamExt, stream};
use serde_json::{Value as Json, json};

use super::{NODES, Node, Taint, all, update};
use crate::{Api, ApiError, Query};

/// Taint of the nodes that wait for their upgrade, and a label by which they are found: evicted pods prefer the others,
/// where they can stay.
pub const AWAITS_UPGRADE: &str = "kup-play.dev/awaits-upgrade";
/// Number of nodes that are changed at the same time.
const CONCURRENT: usize = 16;

impl Node {
    /// Returns whether it has the mark of the nodes that wait for their upgrade.
    pub fn awaits_upgrade(&self) -> bool {
        awaits_upgrade_patch(self, true).is_none()
    }
}

/// Removes the marks of all nodes that have the label of those that wait for their upgrade.
pub async fn unmark_labelled(api: &Api) -> Result<(), ApiError> {
    unmark(api, &api.list_as(&NODES, &Query::default().with_labels(AWAITS_UPGRADE)).await?).await
}

/// Removes all marks, also a taint without its label, which a controller can write from an outdated copy of the node.
pub async fn unmark_all(api: &Api) -> Result<(), ApiError> {
    unmark(api, &all(api).await?).await
}

async fn unmark(api: &Api, nodes: &[Node]) -> Result<(), ApiError> {
    let marked = nodes.iter().filter(|node| awaits_upgrade_patch(node, false).is_some());
    let names: Vec<_> = marked.map(|node| node.name().to_owned()).collect();
    set_all_await_upgrade(api, &names, false).await
}

/// Marks nodes that wait for their upgrade, or removes their marks. The error of one node does not keep the others unchanged.
pub async fn set_all_await_upgrade(
    api: &Api,
    names: &[String],
    awaits: bool,
) -> Result<(), ApiError> {
    let changes: Vec<_> = names.iter().map(|name| set_awaits_upgrade(api, name, awaits)).collect();
    let results: Vec<_> = stream::iter(changes).buffer_unordered(CONCURRENT).collect().await;
    results.into_iter().try_for_each(|result| result.map(drop))
}

/// Marks a node that waits for its upgrade, or removes the mark; returns true if that changes the node.
pub async fn set_awaits_upgrade(api: &Api, name: &str, awaits: bool) -> Result<bool, ApiError> {
    update(api, name, |node| awaits_upgrade_patch(node, awaits)).await
}

/// Returns the patch that marks the node, or removes the mark.
fn awaits_upgrade_patch(node: &Node, awaits: bool) -> Option<Json> {
    let has_taint = node.spec.taints.iter().any(|taint| taint.key == AWAITS_UPGRADE);
    let has_label = node.label(AWAITS_UPGRADE).is_some();
    if has_taint == awaits && has_label == awaits {
        return None;
    }

    let mut taints = node.spec.taints.clone();
    taints.retain(|taint| taint.key != AWAITS_UPGRADE);
    if awaits {
        taints.push(Taint::new(AWAITS_UPGRADE, "PreferNoSchedule"));
    }
    Some(json!({
        "metadata": {
            "labels": {AWAITS_UPGRADE: awaits.then_some("")},
        },
        "spec": {"taints": taints},
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mark_of_waiting_nodes_keeps_other_taints() {
        let other = json!({"key": "gpu", "value": "a100", "effect": "NoExecute",
            "timeAdded": "2026-01-01T10:00:00Z", "ofLaterVersion": 1});
        let mark = json!({"key": AWAITS_UPGRADE, "effect": "PreferNoSchedule"});
        let node = |taints: &[&Json], labels: Json| {
            let metadata = json!({"labels": labels});
            Node::read(&json!({"metadata": metadata, "spec": {"taints": taints}})).expect("a node")
        };
        let marked = node(&[&other, &mark], json!({AWAITS_UPGRADE: ""}));
        let patch =
            awaits_upgrade_patch(&node(&[&other], json!({"a": "b"})), true).expect("a change");
        assert_eq!(patch["spec"]["taints"], json!([other, mark]));
        assert_eq!(patch["metadata"], json!({"labels": {AWAITS_UPGRADE: ""}}));
        assert_eq!(awaits_upgrade_patch(&marked, true), None);
        let patch = awaits_upgrade_patch(&marked, false).expect("a change");
        assert_eq!(
            (&patch["spec"]["taints"], &patch["metadata"]["labels"]),
            (&json!([other]), &json!({AWAITS_UPGRADE: null}))
        );
        assert!(awaits_upgrade_patch(&node(&[&mark], json!({})), false).is_some());
        assert_eq!(awaits_upgrade_patch(&Node::default(), false), None);
    }
}
