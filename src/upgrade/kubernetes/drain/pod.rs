//! Pods as API objects: names, UIDs and the pods of API servers.

use serde_json::Value as Json;

pub(super) use crate::pod::{ALL, query_for_node as on_node};
use crate::{Api, ApiError, CollectionPath, Query};
use kup_host::module_utils::Origin;

static KUBE_SYSTEM: CollectionPath = CollectionPath::fixed("/api/v1/namespaces/kube-system/pods");

/// Lists the API servers that run as static pods.
pub async fn apiservers(api: &Api) -> Result<Vec<Json>, ApiError> {
    api.list(&KUBE_SYSTEM, &Query::default().with_labels("component=kube-apiserver")).await
}

pub fn name(pod: &Json) -> String {
    let text = |pointer: &str| pod.pointer(pointer).and_then(Json::as_str).unwrap_or_default();
    format!("{}/{}", text("/metadata/namespace"), text("/metadata/name"))
}

pub fn uid(pod: &Json) -> String {
    pod.pointer("/metadata/uid").and_then(Json::as_str).unwrap_or_default().to_owned()
}

/// Returns where a pod comes from, if a controller has created it.
pub(super) fn origin(pod: &Json) -> Option<Origin> {
    let owners = pod.pointer("/metadata/ownerReferences")?.as_array()?;
    let is_controller =
        |owner: &&Json| owner.get("controller").and_then(Json::as_bool) == Some(true);
    let controller = owners.iter().find(is_controller)?.get("uid")?.as_str()?.to_owned();
    let created = pod.pointer("/metadata/creationTimestamp")?.as_str()?.to_owned();
    Some(Origin { pod: name(pod), controller, created })
}
