//! Table of the API versions that Kubernetes releases have removed, and of the versions that replace
//! them. Except for alpha versions, the release before already serves those. Source: the lifecycle of each type in k8s.io/api. From 1.28 on,
//! `tests/releases` compares the table with what the API server of each release serves.

/// A resource that is no longer served in one API version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Removal {
    /// First minor version (1.x) without it.
    pub minor: u32,
    /// Removed API version, such as `policy/v1beta1`.
    pub api_version: &'static str,
    pub kind: &'static str,
    /// Plural name, as used in paths.
    pub plural: &'static str,
    /// Replacement API version; None if the kind itself was removed.
    pub instead: Option<&'static str>,
}

impl Removal {
    pub fn group(&self) -> &'static str {
        self.api_version.split_once('/').map_or("", |(group, _)| group)
    }

    pub fn version(&self) -> &'static str {
        self.api_version.split_once('/').map_or(self.api_version, |(_, version)| version)
    }
}

/// Returns what an upgrade from one minor version to another removes.
pub fn removed_between(from: u32, to: u32) -> impl Iterator<Item = &'static Removal> {
    TABLE.iter().filter(move |removal| from < removal.minor && removal.minor <= to)
}

/// Returns the removal of a kind in an API version, if there is one.
pub fn find(api_version: &str, kind: &str) -> Option<&'static Removal> {
    TABLE.iter().find(|removal| removal.api_version == api_version && removal.kind == kind)
}

const fn removal(
    minor: u32,
    api_version: &'static str,
    kind: &'static str,
    plural: &'static str,
    instead: &'static str,
) -> Removal {
    Removal { minor, api_version, kind, plural, instead: Some(instead) }
}

const fn removed_kind(
    minor: u32,
    api_version: &'static str,
    kind: &'static str,
    plural: &'static str,
) -> Removal {
    Removal { minor, api_version, kind, plural, instead: None }
}

const ADMISSION: &str = "admissionregistration.k8s.io/v1";
const ADMISSION_ALPHA: &str = "admissionregistration.k8s.io/v1alpha1";
const RBAC: &str = "rbac.authorization.k8s.io/v1";
const RBAC_BETA: &str = "rbac.authorization.k8s.io/v1beta1";
const RBAC_ALPHA: &str = "rbac.authorization.k8s.io/v1alpha1";
const STORAGE_BETA: &str = "storage.k8s.io/v1beta1";
const NETWORKING: &str = "networking.k8s.io/v1";
const NETWORKING_BETA: &str = "networking.k8s.io/v1beta1";
const AUTHORIZATION_BETA: &str = "authorization.k8s.io/v1beta1";
const AUTHENTICATION: &str = "authentication.k8s.io/v1";
const FLOWCONTROL_BETA1: &str = "flowcontrol.apiserver.k8s.io/v1beta1";
const FLOWCONTROL_BETA2: &str = "flowcontrol.apiserver.k8s.io/v1beta2";
const FLOWCONTROL_BETA3: &str = "flowcontrol.apiserver.k8s.io/v1beta3";
const FLOWCONTROL: &str = "flowcontrol.apiserver.k8s.io/v1";
const RESOURCE_ALPHA2: &str = "resource.k8s.io/v1alpha2";
const RESOURCE_ALPHA: &str = "resource.k8s.io/v1alpha3";
const RESOURCE_BETA: &str = "resource.k8s.io/v1beta1";
const RESOURCE: &str = "resource.k8s.io/v1";

#[rustfmt::skip]
static TABLE: &[Removal] = &[
    removal(16, "extensions/v1beta1", "Deployment", "deployments", "apps/v1"),
    removal(16, "extensions/v1beta1", "DaemonSet", "daemonsets", "apps/v1"),
    removal(16, "extensions/v1beta1", "ReplicaSet", "replicasets", "apps/v1"),
    removal(16, "extensions/v1beta1", "NetworkPolicy", "networkpolicies", NETWORKING),
    removal(16, "extensions/v1beta1", "PodSecurityPolicy", "podsecuritypolicies", "policy/v1beta1"),
    removal(16, "apps/v1beta1", "Deployment", "deployments", "apps/v1"),
    removal(16, "apps/v1beta1", "StatefulSet", "statefulsets", "apps/v1"),
    removal(16, "apps/v1beta2", "Deployment", "deployments", "apps/v1"),
    removal(16, "apps/v1beta2", "StatefulSet", "statefulsets", "apps/v1"),
    removal(16, "apps/v1beta2", "DaemonSet", "daemonsets", "apps/v1"),
    removal(16, "apps/v1beta2", "ReplicaSet", "replicasets", "apps/v1"),
    removal(21, "flowcontrol.apiserver.k8s.io/v1alpha1", "FlowSchema", "flowschemas", FLOWCONTROL_BETA1),
    removal(21, "flowcontrol.apiserver.k8s.io/v1alpha1", "PriorityLevelConfiguration", "prioritylevelconfigurations", FLOWCONTROL_BETA1),
    removal(22, "admissionregistration.k8s.io/v1beta1", "MutatingWebhookConfiguration", "mutatingwebhookconfigurations", ADMISSION),
    removal(22, "admissionregistration.k8s.io/v1beta1", "ValidatingWebhookConfiguration", "validatingwebhookconfigurations", ADMISSION),
    removal(22, "apiextensions.k8s.io/v1beta1", "CustomResourceDefinition", "customresourcedefinitions", "apiextensions.k8s.io/v1"),
    removal(22, "apiregistration.k8s.io/v1beta1", "APIService", "apiservices", "apiregistration.k8s.io/v1"),
    removal(22, "authentication.k8s.io/v1beta1", "TokenReview", "tokenreviews", AUTHENTICATION),
    removal(22, AUTHORIZATION_BETA, "SubjectAccessReview", "subjectaccessreviews", "authorization.k8s.io/v1"),
    removal(22, AUTHORIZATION_BETA, "LocalSubjectAccessReview", "localsubjectaccessreviews", "authorization.k8s.io/v1"),
    removal(22, AUTHORIZATION_BETA, "SelfSubjectAccessReview", "selfsubjectaccessreviews", "authorization.k8s.io/v1"),
    removal(22, AUTHORIZATION_BETA, "SelfSubjectRulesReview", "selfsubjectrulesreviews", "authorization.k8s.io/v1"),
    removal(22, "certificates.k8s.io/v1beta1", "CertificateSigningRequest", "certificatesigningrequests", "certificates.k8s.io/v1"),
    removal(22, "coordination.k8s.io/v1beta1", "Lease", "leases", "coordination.k8s.io/v1"),
    removal(22, "extensions/v1beta1", "Ingress", "ingresses", NETWORKING),
    removal(22, NETWORKING_BETA, "Ingress", "ingresses", NETWORKING),
    removal(22, NETWORKING_BETA, "IngressClass", "ingressclasses", NETWORKING),
    removal(22, RBAC_BETA, "ClusterRole", "clusterroles", RBAC),
    removal(22, RBAC_BETA, "ClusterRoleBinding", "clusterrolebindings", RBAC),
    removal(22, RBAC_BETA, "Role", "roles", RBAC),
    removal(22, RBAC_BETA, "RoleBinding", "rolebindings", RBAC),
    removal(23, RBAC_ALPHA, "ClusterRole", "clusterroles", RBAC),
    removal(23, RBAC_ALPHA, "ClusterRoleBinding", "clusterrolebindings", RBAC),
    removal(23, RBAC_ALPHA, "Role", "roles", RBAC),
    removal(23, RBAC_ALPHA, "RoleBinding", "rolebindings", RBAC),
    removal(22, "scheduling.k8s.io/v1beta1", "PriorityClass", "priorityclasses", "scheduling.k8s.io/v1"),
    removal(22, STORAGE_BETA, "CSIDriver", "csidrivers", "storage.k8s.io/v1"),
    removal(22, STORAGE_BETA, "CSINode", "csinodes", "storage.k8s.io/v1"),
    removal(22, STORAGE_BETA, "StorageClass", "storageclasses", "storage.k8s.io/v1"),
    removal(22, STORAGE_BETA, "VolumeAttachment", "volumeattachments", "storage.k8s.io/v1"),
    removal(24, "storage.k8s.io/v1alpha1", "VolumeAttachment", "volumeattachments", "storage.k8s.io/v1"),
    removal(24, "storage.k8s.io/v1alpha1", "CSIStorageCapacity", "csistoragecapacities", STORAGE_BETA),
    removal(25, "batch/v1beta1", "CronJob", "cronjobs", "batch/v1"),
    removal(25, "discovery.k8s.io/v1beta1", "EndpointSlice", "endpointslices", "discovery.k8s.io/v1"),
    removal(25, "events.k8s.io/v1beta1", "Event", "events", "events.k8s.io/v1"),
    removal(25, "autoscaling/v2beta1", "HorizontalPodAutoscaler", "horizontalpodautoscalers", "autoscaling/v2"),
    removal(25, "policy/v1beta1", "PodDisruptionBudget", "poddisruptionbudgets", "policy/v1"),
    removed_kind(25, "policy/v1beta1", "PodSecurityPolicy", "podsecuritypolicies"),
    removal(25, "node.k8s.io/v1beta1", "RuntimeClass", "runtimeclasses", "node.k8s.io/v1"),
    removal(26, FLOWCONTROL_BETA1, "FlowSchema", "flowschemas", FLOWCONTROL_BETA2),
    removal(26, FLOWCONTROL_BETA1, "PriorityLevelConfiguration", "prioritylevelconfigurations", FLOWCONTROL_BETA2),
    removal(26, "autoscaling/v2beta2", "HorizontalPodAutoscaler", "horizontalpodautoscalers", "autoscaling/v2"),
    removal(27, STORAGE_BETA, "CSIStorageCapacity", "csistoragecapacities", "storage.k8s.io/v1"),
    removal(29, FLOWCONTROL_BETA2, "FlowSchema", "flowschemas", FLOWCONTROL_BETA3),
    removal(29, FLOWCONTROL_BETA2, "PriorityLevelConfiguration", "prioritylevelconfigurations", FLOWCONTROL_BETA3),
    removed_kind(29, "networking.k8s.io/v1alpha1", "ClusterCIDR", "clustercidrs"),
    removal(31, "networking.k8s.io/v1alpha1", "IPAddress", "ipaddresses", NETWORKING_BETA),
    removal(31, "networking.k8s.io/v1alpha1", "ServiceCIDR", "servicecidrs", NETWORKING_BETA),
    removal(31, RESOURCE_ALPHA2, "PodSchedulingContext", "podschedulingcontexts", RESOURCE_ALPHA),
    removal(31, RESOURCE_ALPHA2, "ResourceClaim", "resourceclaims", RESOURCE_ALPHA),
    removal(31, RESOURCE_ALPHA2, "ResourceClaimTemplate", "resourceclaimtemplates", RESOURCE_ALPHA),
    removal(31, RESOURCE_ALPHA2, "ResourceSlice", "resourceslices", RESOURCE_ALPHA),
    removed_kind(31, RESOURCE_ALPHA2, "ResourceClaimParameters", "resourceclaimparameters"),
    removed_kind(31, RESOURCE_ALPHA2, "ResourceClass", "resourceclasses"),
    removed_kind(31, RESOURCE_ALPHA2, "ResourceClassParameters", "resourceclassparameters"),
    removed_kind(32, RESOURCE_ALPHA, "PodSchedulingContext", "podschedulingcontexts"),
    removal(32, "coordination.k8s.io/v1alpha1", "LeaseCandidate", "leasecandidates", "coordination.k8s.io/v1alpha2"),
    removal(32, ADMISSION_ALPHA, "ValidatingAdmissionPolicy", "validatingadmissionpolicies", ADMISSION),
    removal(32, ADMISSION_ALPHA, "ValidatingAdmissionPolicyBinding", "validatingadmissionpolicybindings", ADMISSION),
    removal(32, "authentication.k8s.io/v1alpha1", "SelfSubjectReview", "selfsubjectreviews", AUTHENTICATION),
    removal(32, FLOWCONTROL_BETA3, "FlowSchema", "flowschemas", FLOWCONTROL),
    removal(32, FLOWCONTROL_BETA3, "PriorityLevelConfiguration", "prioritylevelconfigurations", FLOWCONTROL),
    removal(33, "authentication.k8s.io/v1beta1", "SelfSubjectReview", "selfsubjectreviews", AUTHENTICATION),
    removal(34, "admissionregistration.k8s.io/v1beta1", "ValidatingAdmissionPolicy", "validatingadmissionpolicies", ADMISSION),
    removal(34, "admissionregistration.k8s.io/v1beta1", "ValidatingAdmissionPolicyBinding", "validatingadmissionpolicybindings", ADMISSION),
    removal(34, RESOURCE_ALPHA, "DeviceClass", "deviceclasses", RESOURCE_BETA),
    removal(34, RESOURCE_ALPHA, "ResourceClaim", "resourceclaims", RESOURCE_BETA),
    removal(34, RESOURCE_ALPHA, "ResourceClaimTemplate", "resourceclaimtemplates", RESOURCE_BETA),
    removal(34, RESOURCE_ALPHA, "ResourceSlice", "resourceslices", RESOURCE_BETA),
    removal(35, "storage.k8s.io/v1alpha1", "VolumeAttributesClass", "volumeattributesclasses", "storage.k8s.io/v1"),
    removal(35, "certificates.k8s.io/v1alpha1", "PodCertificateRequest", "podcertificaterequests", "certificates.k8s.io/v1beta1"),
    removal(35, "storagemigration.k8s.io/v1alpha1", "StorageVersionMigration", "storageversionmigrations", "storagemigration.k8s.io/v1beta1"),
    removal(36, "scheduling.k8s.io/v1alpha1", "Workload", "workloads", "scheduling.k8s.io/v1alpha2"),
    removal(37, "certificates.k8s.io/v1alpha1", "ClusterTrustBundle", "clustertrustbundles", "certificates.k8s.io/v1beta1"),
    removal(37, NETWORKING_BETA, "IPAddress", "ipaddresses", NETWORKING),
    removal(37, NETWORKING_BETA, "ServiceCIDR", "servicecidrs", NETWORKING),
    removal(37, STORAGE_BETA, "VolumeAttributesClass", "volumeattributesclasses", "storage.k8s.io/v1"),
    removed_kind(37, "scheduling.k8s.io/v1alpha2", "Workload", "workloads"),
    removed_kind(37, "scheduling.k8s.io/v1alpha2", "PodGroup", "podgroups"),
    removal(38, RESOURCE_BETA, "DeviceClass", "deviceclasses", RESOURCE),
    removal(38, RESOURCE_BETA, "ResourceClaim", "resourceclaims", RESOURCE),
    removal(38, RESOURCE_BETA, "ResourceClaimTemplate", "resourceclaimtemplates", RESOURCE),
    removal(38, RESOURCE_BETA, "ResourceSlice", "resourceslices", RESOURCE),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removals_are_listed_from_their_release_on() {
        let between = |from, to| {
            removed_between(from, to).map(|r| (r.api_version, r.kind)).collect::<Vec<_>>()
        };
        assert!(!between(20, 21).contains(&(NETWORKING_BETA, "Ingress")));
        assert!(between(20, 22).contains(&(NETWORKING_BETA, "Ingress")));
        assert!(!between(22, 32).contains(&(NETWORKING_BETA, "Ingress")));
        assert!(between(31, 32).contains(&(FLOWCONTROL_BETA3, "FlowSchema")));
        let policy = find("policy/v1beta1", "PodSecurityPolicy").expect("known");
        assert_eq!((policy.group(), policy.version(), policy.instead), ("policy", "v1beta1", None));
    }
}
