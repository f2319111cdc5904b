//! Other programs that manage an object which kubeadm writes, and may revert its changes.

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
