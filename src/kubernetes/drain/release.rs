//! Releases a pod from its ReplicaSet, which then starts another one while Services keep both.
//!
//! The pod itself records the release, so that any later run can undo it.

use serde_json::{Value as Json, json};

use super::pod;
use super::replacement::Deployment;
use crate::data_format::{self, FORMAT_ANNOTATION};
use crate::{Api, ApiError, CollectionPath, ObjectPath, Pod, Query, Resource};

/// Label by which a ReplicaSet of a Deployment selects its pods.
pub(super) const HASH: &str = "pod-template-hash";
/// Label of a released pod, with the value that [`HASH`] had.
const RELEASED: &str = "kup-play.dev/released";
/// Number of attempts to change a pod that others change too.
const TRIES: usize = 5;

pub fn is_released(pod: &Pod) -> bool {
    pod.metadata.labels.get(RELEASED).is_some()
}

/// Releases a pod. Its Deployment becomes its owner, or tools that prune objects without one would delete it.
pub(super) async fn release(
    api: &Api,
    pod: &Json,
    deployment: &Deployment,
) -> Result<(), ApiError> {
    let owner = json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "name": deployment.metadata.common.name, "uid": deployment.metadata.uid});
    change(api, pod, |metadata| {
        let others = owners(metadata).filter(|it| it["controller"] != true);
        Some(json!({
            "labels": {HASH: null, RELEASED: metadata["labels"].get(HASH)?},
            "annotations": {FORMAT_ANNOTATION: data_format::version()},
            "ownerReferences": others.chain([&owner]).collect::<Vec<_>>(),
        }))
    })
    .await
}

/// Gives a released pod its label back. Its ReplicaSet adopts it, and deletes the pod that is less ready.
pub(super) async fn restore(api: &Api, pod: &Json) -> Result<(), ApiError> {
    change(api, pod, |metadata| {
        let others = owners(metadata).filter(|it| it["kind"] != "Deployment");
        Some(json!({
            "labels": {HASH: metadata["labels"].get(RELEASED)?, RELEASED: null},
            "annotations": {FORMAT_ANNOTATION: null},
            "ownerReferences": others.collect::<Vec<_>>(),
        }))
    })
    .await
}

/// Restores the released pods of a node, or of all nodes, and returns their names.
pub async fn restore_all(api: &Api, node: Option<&str>) -> Result<Vec<String>, ApiError> {
    let query = node.map(pod::on_node).transpose()?.unwrap_or_default();
    let mut restored = Vec::new();
    for pod in api.list_brief(&pod::ALL, &query.with_labels(RELEASED)).await? {
        let metadata = &pod["metadata"];
        let hash = metadata["labels"][RELEASED].as_str();
        let Some(hash) = hash.filter(|_| metadata.get("deletionTimestamp").is_none()) else {
            continue;
        };
        let sets = CollectionPath::new("apps/v1", metadata["namespace"].as_str(), "replicasets")?;
        let of_hash = Query::default().with_labels(&format!("{HASH}={hash}"));
        if api.list(&sets, &of_hash).await?.is_empty() {
            // Its Deployment has been rolled out since, and nothing would ever end it.
            api.delete(&path(&pod)?, &json!({"preconditions": {"uid": pod::uid(&pod)}})).await?;
        } else {
            restore(api, &pod).await?;
        }
        restored.push(pod::name(&pod));
    }
    Ok(restored)
}

fn owners(metadata: &Json) -> impl Iterator<Item = &Json> {
    metadata["ownerReferences"].as_array().into_iter().flatten()
}

fn path(pod: &Json) -> Result<ObjectPath, ApiError> {
    let metadata = &pod["metadata"];
    let name = metadata["name"].as_str().unwrap_or_default();
    Resource::pods().object(metadata["namespace"].as_str(), name)
}

/// Patches the metadata of a pod that is not ending. Owners are replaced as a whole, so the patch names its version.
async fn change(
    api: &Api,
    pod: &Json,
    patch: impl Fn(&Json) -> Option<Json>,
) -> Result<(), ApiError> {
    let path = path(pod)?;
    let mut tries = 0;
    loop {
        let now = api.get_opt(&path).await?.filter(|now| pod::uid(now) == pod::uid(pod));
        let Some(now) = now.filter(|now| now["metadata"].get("deletionTimestamp").is_none()) else {
            return Ok(());
        };
        data_format::check(&now)?;
        let Some(mut metadata) = patch(&now["metadata"]) else { return Ok(()) };
        metadata["resourceVersion"] = now["metadata"]["resourceVersion"].clone();
        match api.merge(&path, &json!({"metadata": metadata})).await {
            Err(ApiError::Status { code: 409, .. }) if tries < TRIES => tries += 1,
            Err(error) if error.is_not_found() => return Ok(()),
            result => return result.map(drop),
        }
    }
}
