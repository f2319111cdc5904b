//! Other programs that manage an object which kubeadm writes, and may revert its changes.

use serde::Deserialize;
use serde_json::Value as Json;

/// Labels and annotations with which they mark their objects.
const MARKS: [(&str, &str); 7] = [
    ("meta.helm.sh/release-name", "Helm"),
    ("argocd.argoproj.io/tracking-id", "Argo CD"),
    ("argocd.argoproj.io/instance", "Argo CD"),
    ("kustomize.toolkit.fluxcd.io/name", "Flux"),
    ("helm.toolkit.fluxcd.io/name", "Flux"),
    ("addonmanager.kubernetes.io/mode", "an add-on manager"),
    ("app.kubernetes.io/managed-by", "another program"),
];

/// Returns the name of the program that has marked an object, or else the kind of its owner.
pub(super) fn find(object: &Json) -> Option<&str> {
    let metadata = &object["metadata"];
    let has =
        |key: &str| ["labels", "annotations"].iter().any(|map| metadata[map].get(key).is_some());

    let marked = MARKS.iter().find(|(key, _)| has(key)).map(|(_, name)| *name);
    marked.or(metadata["ownerReferences"][0]["kind"].as_str())
}

/// Returns whether another program applies only a part of a workload, and leaves its images to kubeadm. Its changes are then
/// edits. Only with server-side apply does a program own all the fields that it sets.
pub(super) fn only_patches(workload: &Json) -> bool {
    let Ok(writers) = Vec::<Writer>::deserialize(&workload["metadata"]["managedFields"]) else {
        return false;
    };
    let mut of_images = writers.iter().filter(|writer| writer.owns_an_image()).peekable();

    writers.iter().any(|writer| writer.operation == "Apply")
        && of_images.peek().is_some()
        && of_images.all(|writer| writer.manager == "kubeadm")
}

/// An entry of `managedFields`.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Writer {
    manager: String,
    operation: String,
    fields_v1: Json,
}

impl Writer {
    fn owns_an_image(&self) -> bool {
        let containers = self
            .fields_v1
            .pointer("/f:spec/f:template/f:spec/f:containers")
            .and_then(Json::as_object);
        containers.into_iter().flatten().any(|(_, fields)| fields.get("f:image").is_some())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn program_that_sets_the_image_does_more_than_patch() {
        let image = json!({"f:template": {"f:spec": {"f:containers": {"k:{\"name\":\"coredns\"}": {"f:image": {}}}}}});
        let replicas = json!({"f:replicas": {}});
        let patches = |operation: &str, fields: &Json| {
            only_patches(&json!({"metadata": {"managedFields": [
                {"manager": "kubeadm", "operation": "Update", "fieldsV1": {"f:spec": image}},
                {"manager": "other", "operation": operation, "fieldsV1": {"f:spec": fields}},
            ]}}))
        };

        assert!(patches("Apply", &replicas));
        assert!(!patches("Apply", &image) && !patches("Update", &replicas));
    }
}
