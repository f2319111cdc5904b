//! Order of a restore: dependencies first.

use serde_json::Value as Json;

/// Kinds that are applied together, group by group.
const GROUPS: &[&[&str]] = &[
    &["CustomResourceDefinition"],
    &["Namespace"],
    &[
        "PriorityClass",
        "StorageClass",
        "CSIDriver",
        "RuntimeClass",
        "IngressClass",
        "PriorityLevelConfiguration",
    ],
    &["ServiceAccount", "FlowSchema"],
    &["ClusterRole", "Role", "PodSecurityPolicy"],
    &["ClusterRoleBinding", "RoleBinding"],
    &["ConfigMap", "Secret", "LimitRange", "ResourceQuota", "NetworkPolicy"],
    &["PersistentVolume"],
    &["PersistentVolumeClaim"],
    &["Service"],
    &["Endpoints", "EndpointSlice", "PodDisruptionBudget"],
    &["DaemonSet", "Deployment", "StatefulSet", "ReplicaSet", "ReplicationController", "Pod"],
    &["Job", "CronJob", "HorizontalPodAutoscaler", "Ingress"],
];
/// Kinds that are applied last, because they block all other requests while their backends are not
/// running.
const LAST: &[&str] =
    &["APIService", "MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"];

/// Group of the definitions of kinds, which come first: later objects may depend on them.
pub(super) const DEFINITIONS: usize = 0;

/// Returns the group of an object. Unknown kinds, usually custom resources, come after the known
/// ones but before those that block requests.
pub fn rank(object: &Json) -> usize {
    let kind = object.get("kind").and_then(Json::as_str).unwrap_or_default();
    if LAST.contains(&kind) {
        return GROUPS.len() + 1;
    }
    GROUPS.iter().position(|group| group.contains(&kind)).unwrap_or(GROUPS.len())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn dependencies_are_restored_first() {
        let kinds = [
            "CustomResourceDefinition",
            "Namespace",
            "ServiceAccount",
            "ClusterRole",
            "ClusterRoleBinding",
            "ConfigMap",
            "PersistentVolumeClaim",
            "Service",
            "Deployment",
            "CronJob",
            "Certificate",
            "ValidatingWebhookConfiguration",
        ];
        let ranks: Vec<_> = kinds.iter().map(|kind| rank(&json!({"kind": kind}))).collect();
        assert!(ranks.windows(2).all(|pair| pair[0] < pair[1]), "{ranks:?}");
    }
}
