//! Kinds of objects, and their paths in the API.

use kube::core::{ApiResource, GroupVersionKind};

/// Kinds in the tests that have no namespace.
const WITHOUT_NAMESPACE: [&str; 12] = [
    "CSINode",
    "ClusterRole",
    "ClusterRoleBinding",
    "CustomResourceDefinition",
    "Namespace",
    "Node",
    "PersistentVolume",
    "PriorityClass",
    "ValidatingAdmissionPolicy",
    "ValidatingAdmissionPolicyBinding",
    "ValidatingWebhookConfiguration",
    "VolumeAttachment",
];

/// The API version and the name of a kind.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Kind<'a>(pub(crate) &'a str, pub(crate) &'a str);

impl Kind<'_> {
    pub(crate) const BUDGET: Self = Self("policy/v1", "PodDisruptionBudget");
    pub(crate) const CLAIM: Self = Self("v1", "PersistentVolumeClaim");
    pub(crate) const CONFIG_MAP: Self = Self("v1", "ConfigMap");
    pub(crate) const DAEMON_SET: Self = Self("apps/v1", "DaemonSet");
    pub(crate) const DEFINITION: Self = Self("apiextensions.k8s.io/v1", "CustomResourceDefinition");
    pub(crate) const DEPLOYMENT: Self = Self("apps/v1", "Deployment");
    pub(crate) const ENDPOINTS: Self = Self("v1", "Endpoints");
    pub(crate) const ENDPOINT_SLICE: Self = Self("discovery.k8s.io/v1", "EndpointSlice");
    pub(crate) const JOB: Self = Self("batch/v1", "Job");
    pub(crate) const LEASE: Self = Self("coordination.k8s.io/v1", "Lease");
    pub(crate) const NAMESPACE: Self = Self("v1", "Namespace");
    pub(crate) const NODE: Self = Self("v1", "Node");
    pub(crate) const POD: Self = Self("v1", "Pod");

    /// Returns the path of the objects in all namespaces.
    pub(crate) fn collection(self) -> String {
        format!("{}/{}", self.root(), self.plural())
    }

    /// Returns the path of the object `NAMESPACE/NAME`, or of `NAME` in the namespace `default`.
    pub(crate) fn object(self, name: &str) -> String {
        if WITHOUT_NAMESPACE.contains(&self.1) {
            return format!("{}/{name}", self.collection());
        }
        let (namespace, name) = name.split_once('/').unwrap_or(("default", name));
        format!("{}/namespaces/{namespace}/{}/{name}", self.root(), self.plural())
    }

    /// Returns the path of the API version.
    pub(super) fn root(self) -> String {
        if self.0 == "v1" { "/api/v1".to_owned() } else { format!("/apis/{}", self.0) }
    }

    pub(super) fn plural(self) -> String {
        ApiResource::from_gvk(&GroupVersionKind::gvk("", "", self.1)).plural
    }
}
