//! Nodes: cordoning, and restoring their scheduling state.

use futures::{StreamExt, stream};
use serde_json::{Value as Json, json};

use super::data_format::{self, FORMAT_ANNOTATION};
use super::{Api, ApiError, CollectionPath, Query};

/// Annotation that records whether the node was already cordoned before this program cordoned it
/// (`true`). It is stored on the node itself, so that the previous state can be restored even after
/// a crash.
pub const CORDONED_BEFORE: &str = "kup-play.dev/cordoned-before";

/// Taint of the nodes that wait for their upgrade, and a label by which they are found: evicted pods prefer the others,
/// where they can stay.
pub const AWAITS_UPGRADE: &str = "kup-play.dev/awaits-upgrade";
/// Number of attempts to change the taints of a node that others change too.
const TRIES: usize = 5;
/// Number of nodes that are changed at the same time.
const CONCURRENT: usize = 16;

static NODES: CollectionPath = CollectionPath::fixed("/api/v1/nodes");

/// Lists all nodes, without their images and the managers of their fields.
pub async fn all(api: &Api) -> Result<Vec<Json>, ApiError> {
    api.list_brief(&NODES, &Query::default()).await
}

pub async fn get(api: &Api, name: &str) -> Result<Json, ApiError> {
    let path = NODES.object(name)?;
    api.get_opt(&path)
        .await?
        .ok_or_else(|| ApiError::Other(format!("node {name} not found in the cluster")))
}

pub fn is_cordoned(node: &Json) -> bool {
    node.pointer("/spec/unschedulable").and_then(Json::as_bool).unwrap_or(false)
}

/// Returns the version that the node's kubelet reports, such as `v1.34.9`; empty if it has not yet.
pub fn kubelet_version(node: &Json) -> &str {
    node["status"]["nodeInfo"]["kubeletVersion"].as_str().unwrap_or_default()
}

/// Returns the roles in the labels of a node.
pub fn roles(node: &Json) -> Vec<&str> {
    let labels = node.pointer("/metadata/labels").and_then(Json::as_object).into_iter().flatten();
    let roles = labels.filter_map(|(name, _)| name.strip_prefix("node-role.kubernetes.io/"));
    roles.filter(|role| !role.is_empty()).collect()
}

/// Returns true for control plane nodes. Before 1.20 the role was called `master`; both labels
/// exist until 1.24.
pub fn is_control_plane(node: &Json) -> bool {
    roles(node).iter().any(|role| matches!(*role, "control-plane" | "master"))
}

fn annotation(node: &Json) -> Option<&str> {
    node.pointer("/metadata/annotations")?.get(CORDONED_BEFORE)?.as_str()
}

/// Returns whether the node was already cordoned before this program cordoned it; None if this
/// program has not cordoned the node, or has restored it.
fn previous_state(node: &Json) -> Result<Option<bool>, ApiError> {
    let Some(text) = annotation(node) else { return Ok(None) };
    data_format::check(node)?;
    Ok(Some(text == "true"))
}

/// Returns true if this program has cordoned the node and has not restored it yet.
pub fn is_cordoned_by_run(node: &Json) -> bool {
    annotation(node).is_some()
}

/// Returns the annotations of a node that this program has cordoned (Some), or has restored (None).
fn annotations(before: Option<bool>) -> Json {
    json!({
        CORDONED_BEFORE: before.map(|before| before.to_string()),
        FORMAT_ANNOTATION: before.map(|_| data_format::version()),
    })
}

/// Removes the marks of all nodes that have the label of those that wait for their upgrade.
pub async fn unmark_labelled(api: &Api) -> Result<(), ApiError> {
    unmark(api, &api.list(&NODES, &Query::default().with_labels(AWAITS_UPGRADE)).await?).await
}

/// Removes all marks, also a taint without its label, which a controller can write from an outdated copy of the node.
pub async fn unmark_all(api: &Api) -> Result<(), ApiError> {
    unmark(api, &all(api).await?).await
}

async fn unmark(api: &Api, nodes: &[Json]) -> Result<(), ApiError> {
    let marked = nodes.iter().filter(|node| awaits_upgrade_patch(node, false).is_some());
    let names = marked.filter_map(|node| node.pointer("/metadata/name")?.as_str());
    set_all_await_upgrade(api, &names.map(str::to_owned).collect::<Vec<_>>(), false).await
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

/// Returns true if the node has the mark of those that wait for their upgrade.
pub fn awaits_upgrade(node: &Json) -> bool {
    awaits_upgrade_patch(node, true).is_none()
}

/// Marks a node that waits for its upgrade, or removes the mark; returns true if that changes the node.
pub async fn set_awaits_upgrade(api: &Api, name: &str, awaits: bool) -> Result<bool, ApiError> {
    let path = NODES.object(name)?;
    let mut tries = 0;
    loop {
        let node = get(api, name).await?;
        let Some(patch) = awaits_upgrade_patch(&node, awaits) else { return Ok(false) };
        match api.merge(&path, &patch).await {
            Err(ApiError::Status { code: 409, .. }) if tries < TRIES => tries += 1,
            result => return result.map(|_| true),
        }
    }
}

/// Returns the patch that marks the node, or removes the mark. Taints are replaced as a whole, so that the patch names
/// the version of the node that it belongs to.
fn awaits_upgrade_patch(node: &Json, awaits: bool) -> Option<Json> {
    let is_mark = |taint: &&Json| taint.get("key").and_then(Json::as_str) == Some(AWAITS_UPGRADE);
    let taints = node.pointer("/spec/taints").and_then(Json::as_array);
    let taints = taints.map_or(&[][..], Vec::as_slice);
    let has_label = node.pointer("/metadata/labels").and_then(|labels| labels.get(AWAITS_UPGRADE));
    if taints.iter().any(|taint| is_mark(&taint)) == awaits && has_label.is_some() == awaits {
        return None;
    }
    let others = taints.iter().filter(|taint| !is_mark(taint)).cloned();
    let mark = awaits.then(|| json!({"key": AWAITS_UPGRADE, "effect": "PreferNoSchedule"}));
    Some(json!({
        "metadata": {
            "resourceVersion": node.pointer("/metadata/resourceVersion"),
            "labels": {AWAITS_UPGRADE: awaits.then_some("")},
        },
        "spec": {"taints": others.chain(mark).collect::<Vec<_>>()},
    }))
}

/// Returns when the node was cordoned, by the cluster's clock; None if it is not cordoned or the
/// time is not known yet.
pub fn cordoned_at(node: &Json) -> Option<jiff::Timestamp> {
    let taints = node.pointer("/spec/taints")?.as_array()?;
    let of_cordon = |taint: &&Json| {
        taint.get("key").and_then(Json::as_str) == Some("node.kubernetes.io/unschedulable")
    };
    taints.iter().find(of_cordon)?.get("timeAdded")?.as_str()?.parse().ok()
}

/// Removes the recorded state, so that the cordon no longer belongs to this program.
pub async fn forget_cordon(api: &Api, name: &str) -> Result<(), ApiError> {
    previous_state(&get(api, name).await?)?;
    let patch = json!({"metadata": {"annotations": annotations(None)}});
    api.merge(&NODES.object(name)?, &patch).await.map(drop)
}

/// Cordons a node and records its previous state; returns true if the node was schedulable. The
/// record of a node that is already cordoned is kept, because it is the original state.
pub async fn cordon(api: &Api, name: &str, dry: bool) -> Result<bool, ApiError> {
    let node = get(api, name).await?;
    let (cordoned, before) = (is_cordoned(&node), previous_state(&node)?);
    if cordoned && before.is_some() {
        return Ok(false);
    }
    if !dry {
        let mut patch = json!({"spec": {"unschedulable": true}});
        if before.is_none() || !cordoned {
            patch["metadata"] = json!({"annotations": annotations(Some(cordoned))});
        }
        api.merge(&NODES.object(name)?, &patch).await?;
    }
    Ok(!cordoned)
}

/// Restores the scheduling state from before [`cordon`]; returns true if the node becomes
/// schedulable. Without a recorded state, this is a plain uncordon on request of the user.
pub async fn uncordon(api: &Api, name: &str, dry: bool) -> Result<bool, ApiError> {
    let node = get(api, name).await?;
    let before = previous_state(&node)?;
    let stays_cordoned = before == Some(true);
    let changes = is_cordoned(&node) && !stays_cordoned;
    if !dry && (changes || before.is_some()) {
        let mut patch = json!({"metadata": {"annotations": annotations(None)}});
        if !stays_cordoned {
            // Null removes the field, as kubectl does.
            patch["spec"] = json!({"unschedulable": null});
        }
        api.merge(&NODES.object(name)?, &patch).await?;
    }
    Ok(changes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mark_of_waiting_nodes_keeps_other_taints() {
        let other = json!({"key": "gpu", "effect": "NoSchedule"});
        let mark = json!({"key": AWAITS_UPGRADE, "effect": "PreferNoSchedule"});
        let node = |taints: &[&Json], labels: Json| json!({"metadata": {"resourceVersion": "7", "labels": labels}, "spec": {"taints": taints}});
        let marked = node(&[&other, &mark], json!({AWAITS_UPGRADE: ""}));
        let patch =
            awaits_upgrade_patch(&node(&[&other], json!({"a": "b"})), true).expect("a change");
        assert_eq!(patch["spec"]["taints"], json!([other, mark]));
        assert_eq!(
            patch["metadata"],
            json!({"resourceVersion": "7", "labels": {AWAITS_UPGRADE: ""}})
        );
        assert_eq!(awaits_upgrade_patch(&marked, true), None);
        let patch = awaits_upgrade_patch(&marked, false).expect("a change");
        assert_eq!(
            (&patch["spec"]["taints"], &patch["metadata"]["labels"]),
            (&json!([other]), &json!({AWAITS_UPGRADE: null}))
        );
        assert!(awaits_upgrade_patch(&node(&[&mark], json!({})), false).is_some());
        assert_eq!(awaits_upgrade_patch(&json!({"metadata": {}}), false), None);
    }
}
