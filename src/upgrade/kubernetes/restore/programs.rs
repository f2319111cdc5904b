//! Programs that act outside of their cluster, and those of the pod network.

use kup_host::module_utils::glob;
use serde_json::Value as Json;

use super::text;
use kup_node::image::Image;

/// Locations of the pod in a pod, a workload and a CronJob.
pub(super) const PODS: [&str; 3] =
    ["/spec", "/spec/template/spec", "/spec/jobTemplate/spec/template/spec"];

/// Images of the pod network, by patterns of their repositories. Mirrors join the last two parts with a dash.
const NETWORK: &[&str] = &[
    "*antrea-agent-*",
    "*antrea-controller-*",
    "*antrea-ubuntu",
    "*calico[-/]apiserver",
    "*calico[-/]cni",
    "*calico[-/]csi",
    "*calico[-/]kube-controllers",
    "*calico[-/]node",
    "*calico[-/]node-driver-registrar",
    "*calico[-/]pod2daemon-flexvol",
    "*calico[-/]typha",
    "*cilium[-/]cilium",
    "*cilium[-/]cilium-envoy",
    "*cilium[-/]operator",
    "*cilium[-/]operator-generic",
    "*flannel",
    "*flannel-cni-plugin",
    "*kindnetd",
    "*kube-ovn",
    "*kube-router",
    "*tigera[-/]operator",
    "*weave-kube",
    "*weave-npc",
];
/// Names of the network's workloads, for images that were renamed.
const NETWORK_NAMES: &[&str] = &[
    "antrea-agent",
    "antrea-controller",
    "calico-kube-controllers",
    "calico-node",
    "calico-typha",
    "canal",
    "cilium",
    "cilium-envoy",
    "cilium-operator",
    "kindnet",
    "kube-flannel-ds",
    "kube-router",
    "tigera-operator",
    "weave-net",
];
/// Parts of the names or images of programs that manage servers, addresses or DNS records.
const INFRASTRUCTURE: &[&str] = &[
    "cloud-controller-manager",
    "cloud-provider",
    "cloudflared",
    "cluster-api",
    "cluster-autoscaler",
    "external-dns",
    "karpenter",
    "keepalived",
    "kube-vip",
    "load-balancer-controller",
    "machine-controller",
];
/// Parts of the names or images of programs that use other accounts outside of the cluster, among them networks
/// that call the API of a cloud.
const ACCOUNTS: &[&str] = &[
    "actions-runner",
    "amazon-k8s-cni",
    "argo-cd",
    "argocd",
    "azure-cni",
    "azure-cns",
    "cert-manager",
    "crossplane",
    "csi",
    "external-secrets",
    "fluxcd",
    "gitlab-runner",
    "operator-alibabacloud",
    "operator-aws",
    "operator-azure",
    "provisioner",
    "velero",
];
/// Prefixes of arguments and environment variables with the address of a network's own etcd.
const OWN_STORE: &[&str] = &["ETCD_ENDPOINTS", "--etcd-endpoints", "-etcd-endpoints"];

/// Kind of a program, by what it would do in a copy of its cluster.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Program {
    /// Part of the pod network, without which no pod runs.
    Network,
    /// Manages servers, addresses or DNS records, and would take over those of the original cluster.
    Infrastructure,
    /// Uses other accounts outside of the cluster, such as those of storage, backups or repositories.
    Accounts,
    Other,
}

impl Program {
    /// Returns the program that an object runs; None if the object has no pods.
    pub(super) fn new(object: &Json) -> Option<Self> {
        let pod = pod(object)?;
        let containers = || list(pod, "containers").chain(list(pod, "initContainers"));
        let images: Vec<_> =
            containers().map(|container| repository(text(container, "/image"))).collect();
        let is_network =
            |image: &&&str| NETWORK.iter().any(|pattern| glob::matches(pattern, image));
        let name = text(object, "/metadata/name");
        let has_one_of = |known: &[&str]| {
            let others = images.iter().filter(|image| !is_network(image)).copied();
            others.chain([name]).any(|text| known.iter().any(|part| text.contains(part)))
        };
        let is_named = || NETWORK_NAMES.contains(&name);
        Some(if has_one_of(INFRASTRUCTURE) {
            Self::Infrastructure
        } else if has_one_of(ACCOUNTS) {
            Self::Accounts
        } else if !images.iter().any(|image| is_network(&image)) && !is_named() {
            Self::Other
        } else if containers().any(has_own_store) {
            // It would change the network of the original cluster.
            Self::Infrastructure
        } else {
            Self::Network
        })
    }
}

/// Returns the pod's specification in an object that runs one.
pub(super) fn pod(object: &Json) -> Option<&Json> {
    PODS.iter()
        .filter_map(|pointer| object.pointer(pointer))
        .find(|pod| pod.get("containers").is_some_and(Json::is_array))
}

/// Returns the entries of a list; none if there is no list.
pub(super) fn list<'a>(object: &'a Json, key: &str) -> impl Iterator<Item = &'a Json> + use<'a> {
    object.get(key).and_then(Json::as_array).into_iter().flatten()
}

/// Returns the image without tag and digest.
fn repository(image: &str) -> &str {
    Image::new(image).name
}

fn has_own_store(container: &Json) -> bool {
    let variables = list(container, "env").map(|variable| text(variable, "/name"));
    let arguments = ["command", "args"].into_iter().flat_map(|key| list(container, key));
    variables
        .chain(arguments.filter_map(Json::as_str))
        .any(|text| OWN_STORE.iter().any(|known| text.starts_with(known)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn program(name: &str, images: &[&str]) -> Option<Program> {
        let containers: Vec<_> = images.iter().map(|image| json!({"image": image})).collect();
        let pod = json!({"containers": containers});
        Program::new(&json!({"metadata": {"name": name}, "spec": {"template": {"spec": pod}}}))
    }

    #[test]
    fn network_is_known_by_image_or_name() {
        for (name, image) in [
            ("calico-node", "docker.io/calico/node:v3.28.0"),
            ("canal", "registry.example:5000/mirror/calico-node:v3.28.0"),
            ("kube-flannel-ds", "ghcr.io/flannel-io/flannel:v0.26.1"),
            ("kube-flannel", "rancher/mirrored-flannelcni-flannel:v0.20"),
            ("cilium", "quay.io/cilium/cilium:v1.16.1@sha256:0123"),
            ("operator", "quay.io/tigera/operator:v1.34.0"),
            ("weave-net", "registry.example/own/network:1"),
        ] {
            assert_eq!(program(name, &[image]), Some(Program::Network), "{name}");
        }
        assert_eq!(Program::new(&json!({"kind": "ConfigMap", "data": {}})), None);
    }

    #[test]
    fn programs_that_act_outside_of_the_cluster_are_known() {
        for (name, image, expected) in [
            ("cluster-autoscaler", "registry.example/own/ca:1", Program::Infrastructure),
            ("hcloud", "hetznercloud/hcloud-cloud-controller-manager:v1", Program::Infrastructure),
            ("dns", "registry.k8s.io/external-dns/external-dns:v0.15", Program::Infrastructure),
            ("aws-node", "602401143452.dkr.ecr/amazon-k8s-cni:v1", Program::Accounts),
            ("cilium-operator", "quay.io/cilium/operator-aws:v1", Program::Accounts),
            ("ebs", "registry.k8s.io/provider-aws/aws-ebs-csi-driver:v1", Program::Accounts),
            ("metrics-server", "registry.k8s.io/metrics-server:v0.7", Program::Other),
        ] {
            assert_eq!(program(name, &[image]), Some(expected), "{name}");
        }
    }

    #[test]
    fn network_with_its_own_etcd_is_infrastructure() {
        let container = json!({"image": "calico/node:v3", "env": [{"name": "ETCD_ENDPOINTS"}]});
        let node =
            json!({"metadata": {"name": "calico-node"}, "spec": {"containers": [container]}});
        assert_eq!(Program::new(&node), Some(Program::Infrastructure));
    }
}
