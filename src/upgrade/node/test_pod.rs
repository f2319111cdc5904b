//! The pods that kup-play binds to a node, from the controller or from a host.

use serde_json::{Value as Json, json};

/// Label of test pods.
pub const LABEL: &str = "kup-play.dev/test-pod";

/// Returns a test pod on a node, which has a UID.
pub fn manifest(name: &str, node: &str, uid: &str, mut spec: Json) -> Json {
    if let Json::Object(spec) = &mut spec {
        let placement = [
            ("nodeName", json!(node)),
            ("tolerations", json!([{"operator": "Exists"}])),
            ("restartPolicy", json!("Never")),
            ("terminationGracePeriodSeconds", json!(0)),
            ("activeDeadlineSeconds", json!(3600)),
        ];
        spec.extend(placement.map(|(key, value)| (key.to_owned(), value)));
    }

    // With a controller, a pod that a killed run has left does not stop `kubectl drain`.
    let owner = json!({"apiVersion": "v1", "kind": "Node", "controller": true,
        "name": node, "uid": uid});
    json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": name, "labels": {LABEL: ""}, "ownerReferences": [owner]},
        "spec": spec,
    })
}

/// Returns a `spec` that meets the Pod Security level `restricted`.
pub fn pause(image: &str) -> Json {
    json!({
        "automountServiceAccountToken": false,
        "enableServiceLinks": false,
        "securityContext": {
            "runAsNonRoot": true, "runAsUser": 65535, "seccompProfile": {"type": "RuntimeDefault"},
        },
        "containers": [{
            "name": "pause", "image": image, "imagePullPolicy": "IfNotPresent",
            "securityContext": {
                "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true,
                "capabilities": {"drop": ["ALL"]},
            },
        }],
    })
}
