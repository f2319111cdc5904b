//! The cordon of a node that a rollback has left out, and whose kubelet is therefore newer than the API servers. It has a mark
//! of its own, because it outlives its run: no cleanup may end it.

use serde_json::json;

use super::{NODES, Node, get};
use crate::{Api, ApiError, Query};

/// Label whose value tells whether a person had already cordoned the node.
const LEFT_OUT: &str = "kup-play.dev/left-out";

impl Node {
    /// Returns whether it is cordoned because a rollback has left it out.
    pub fn is_left_out(&self) -> bool {
        self.label(LEFT_OUT).is_some() && self.is_cordoned()
    }
}

/// Lists the nodes with the mark.
pub async fn marked_as_left_out(api: &Api) -> Result<Vec<Node>, ApiError> {
    api.list_as(&NODES, &Query::default().with_labels(LEFT_OUT)).await
}

/// Cordons and marks a node; returns whether that changes it.
pub async fn leave_out(api: &Api, name: &str) -> Result<bool, ApiError> {
    let node = get(api, name).await?;
    if node.is_left_out() {
        return Ok(false);
    }

    // This takes over the cordon of a run that has lost the node.
    let was_cordoned = node.is_cordoned() && node.previous_state()? != Some(false);
    let labels = json!({LEFT_OUT: was_cordoned.to_string()});
    let patch = json!({"metadata": {"labels": labels}, "spec": {"unschedulable": true}});
    api.merge(&NODES.object(name)?, &patch).await?;
    super::end_test(api, name).await?;
    super::forget_cordon(api, name).await.map(|()| true)
}

/// Removes the mark, and restores the node's previous scheduling state.
pub async fn take_back(api: &Api, node: &Node) -> Result<(), ApiError> {
    let mut patch = json!({"metadata": {"labels": {LEFT_OUT: null}}});
    if node.label(LEFT_OUT) == Some("false") {
        patch["spec"] = json!({"unschedulable": null});
    }
    api.merge(&NODES.object(node.name())?, &patch).await.map(drop)
}
