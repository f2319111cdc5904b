//! Compares the objects of a cluster, without fields that the cluster itself sets.

use std::collections::BTreeMap;

use serde_json::{Value, json};

/// Objects by kind, namespace and name.
pub(crate) type Objects = BTreeMap<String, Value>;

/// Kinds whose objects the cluster creates or deletes by itself.
const IGNORED: &[&str] = &[
    "apiservices.apiregistration.k8s.io",
    "certificatesigningrequests.certificates.k8s.io",
    "componentstatuses",
    "controllerrevisions.apps",
    "csinodes.storage.k8s.io",
    "endpointslices.discovery.k8s.io",
    "events",
    "events.events.k8s.io",
    "flowschemas.flowcontrol.apiserver.k8s.io",
    // The same objects as those of networking.k8s.io.
    "ingresses.extensions",
    "ipaddresses.networking.k8s.io",
    "jobs.batch",
    "leases.coordination.k8s.io",
    "nodes",
    "pods",
    "prioritylevelconfigurations.flowcontrol.apiserver.k8s.io",
    "replicasets.apps",
    "servicecidrs.networking.k8s.io",
];

pub(crate) fn is_compared(kind: &str) -> bool {
    !IGNORED.contains(&kind)
}

/// Parses the output of `kubectl get -o json`.
pub(crate) fn parse(list: &str) -> Objects {
    let list: Value = serde_json::from_str(list).expect("JSON");
    let items = list["items"].as_array().expect("items");
    items
        .iter()
        .filter(|object| is_from_user(object))
        .map(|object| (key(object), without_status(object)))
        .collect()
}

fn key(object: &Value) -> String {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let metadata = &object["metadata"];
    format!(
        "{} {}/{}",
        text(&object["kind"]),
        text(&metadata["namespace"]),
        text(&metadata["name"])
    )
}

fn is_from_user(object: &Value) -> bool {
    let name = object["metadata"]["name"].as_str().unwrap_or_default();
    // Each API server adds rules to the built-in roles, and never removes any.
    if object["metadata"]["labels"]["kubernetes.io/bootstrapping"] == "rbac-defaults" {
        return false;
    }
    match object["kind"].as_str().unwrap_or_default() {
        // Other Secrets are tokens and temporary certificates.
        "Secret" => object["type"] == "Opaque" && name != "kubeadm-certs",
        // Each upgrade leaves its baseline.
        "ConfigMap" => !["cluster-info", "kup-play-baseline"].contains(&name),
        "Endpoints" => name == "by-hand",
        // Each controller manager creates those of its controllers, and never deletes any.
        "ServiceAccount" => {
            object["metadata"]["namespace"] != "kube-system" || !name.ends_with("-controller")
        }
        _ => true,
    }
}

fn without_status(object: &Value) -> Value {
    let mut object = object.clone();
    let map = object.as_object_mut().expect("an object");
    map.remove("status");
    let (labels, mut annotations) =
        (map["metadata"]["labels"].take(), map["metadata"]["annotations"].take());
    if let Some(annotations) = annotations.as_object_mut() {
        annotations.retain(|name, _| {
            !name.contains("pv.kubernetes.io/")
                && ![
                    "deployment.kubernetes.io/revision",
                    "deprecated.daemonset.template.generation",
                ]
                .contains(&name.as_str())
        });
    }
    let annotations = if annotations == json!({}) { Value::Null } else { annotations };
    map.insert("metadata".to_owned(), json!({"labels": labels, "annotations": annotations}));
    if let Some(claim) = object.pointer_mut("/spec/claimRef").and_then(Value::as_object_mut) {
        claim.retain(|key, _| key == "namespace" || key == "name");
    }
    // The names of token Secrets change.
    if object["kind"] == "ServiceAccount" {
        object["secrets"] = Value::Null;
    }
    object
}

/// Returns a line for each added, removed or changed object.
pub(crate) fn difference(before: &Objects, after: &Objects) -> Vec<String> {
    let lost =
        before.keys().filter(|key| !after.contains_key(*key)).map(|key| format!("lost: {key}"));
    let new =
        after.keys().filter(|key| !before.contains_key(*key)).map(|key| format!("new: {key}"));
    let changed = before.iter().filter_map(|(key, was)| {
        let is = after.get(key)?;
        (is != was).then(|| format!("changed: {key}\n  {was}\n  {is}"))
    });
    lost.chain(new).chain(changed).collect()
}
