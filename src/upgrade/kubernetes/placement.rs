//! The nodes that accept a pod: by their taints, its node selector, and the required affinity of the pod and its volumes.

use serde_json::{Value as Json, json};

use crate::volume::Volume;
use crate::{Node, Pod, selector};

pub const HOSTNAME: &str = "kubernetes.io/hostname";
/// The field of an affinity that binds the scheduler.
const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";

/// Returns whether a node accepts a pod while it is in service.
pub fn accepts<'a>(
    node: &Node,
    pod: &'a Pod,
    volumes: impl IntoIterator<Item = &'a Volume>,
) -> bool {
    selects(pod, volumes, node) && node.lasting_taints().all(|taint| pod.tolerates(taint))
}

/// Returns whether a node has the labels that a pod and its volumes require.
pub(crate) fn selects<'a>(
    pod: &'a Pod,
    volumes: impl IntoIterator<Item = &'a Volume>,
    node: &Node,
) -> bool {
    let mut wanted = pod.spec.node_selector.as_object().into_iter().flatten();
    wanted.all(|(key, value)| node.metadata.labels.get(key) == Some(value))
        && required_nodes(pod, volumes).all(|required| has_node(required, node))
}

/// Returns the node selectors in the affinities of a pod and of its volumes.
pub fn required_nodes<'a>(
    pod: &'a Pod,
    volumes: impl IntoIterator<Item = &'a Volume>,
) -> impl Iterator<Item = &'a Json> {
    let own = pod.spec.affinity.get("nodeAffinity").and_then(|affinity| affinity.get(REQUIRED));
    own.into_iter().chain(volumes.into_iter().filter_map(Volume::required_nodes))
}

/// Returns whether the node selector of an affinity selects a node.
pub fn has_node(required: &Json, node: &Node) -> bool {
    // One of the terms is sufficient. Their only field is the node's name.
    let has_fields = |fields: &Json| {
        selector::matches(
            &json!({"matchExpressions": fields}),
            &json!({"metadata.name": node.name()}),
        )
    };
    items(required, "nodeSelectorTerms").any(|term| {
        selector::matches(term, &node.metadata.labels)
            && term.get("matchFields").is_none_or(has_fields)
    })
}

/// Returns whether a pod or one of its volumes names the pod's node as the only one.
pub(crate) fn is_pinned(pod: &Pod, volumes: &[Volume]) -> bool {
    // Drivers of local volumes have labels of their own for the name.
    let own = json!([pod.spec.node_name]);
    let names_node = |term| {
        let mut conditions = items(term, "matchExpressions").chain(items(term, "matchFields"));
        conditions.any(|condition| condition.get("values") == Some(&own))
    };
    pod.spec.node_selector.get(HOSTNAME).is_some()
        || required_nodes(pod, volumes)
            .any(|required| items(required, "nodeSelectorTerms").all(names_node))
}

/// Returns the required terms of the pod's `podAffinity` or `podAntiAffinity`.
pub fn terms<'a>(pod: &'a Pod, kind: &str) -> impl Iterator<Item = &'a Json> {
    pod.spec.affinity[kind][REQUIRED].as_array().into_iter().flatten()
}

/// Returns whether a pod can start only next to certain others.
pub fn needs_neighbour(pod: &Pod) -> bool {
    terms(pod, "podAffinity").next().is_some()
}

fn items<'a>(object: &'a Json, field: &str) -> impl Iterator<Item = &'a Json> {
    object[field].as_array().into_iter().flatten()
}
