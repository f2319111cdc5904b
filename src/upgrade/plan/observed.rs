//! The versions in a cluster and on its hosts.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use crate::actions::Context;
use crate::kubernetes::versions::{component_versions, image_version};
use crate::kubernetes::{self, Api, ApiError, ObjectPath, Pod};
use crate::upgrade::cluster::Roles;
use crate::upgrade::inventory::{CONTROL_PLANES, WORKERS};
use kup_host::version::Version;
use kup_node::cluster_configuration::ClusterConfiguration;
use kup_node::host_state::Versions;
use kup_node::layout::{COMPONENTS, ETCD};
use kup_node::{emulation, etcd_flags};

static KUBEADM_CONFIG: ObjectPath =
    ObjectPath::fixed("/api/v1/namespaces/kube-system/configmaps/kubeadm-config");
const API_SERVER: &str = "kube-apiserver";

/// A cluster as a run has found it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Observed {
    /// Version of the API server that has answered.
    pub(super) served: Option<Version>,
    /// Version in kubeadm's configuration.
    pub(super) configured: Option<Version>,
    /// Whether that configuration lets the control plane emulate a version.
    pub(super) is_emulation_configured: bool,
    /// Version of etcd that this configuration pins.
    pub(super) pinned_etcd: Option<Version>,
    /// Version of the newest pod of kube-proxy, if kubeadm manages it.
    pub(super) proxy: Option<Version>,
    /// The control plane nodes in the order of the inventory, then the other nodes.
    pub(super) nodes: Vec<Node>,
}

/// A node, and its host.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Node {
    pub name: String,
    pub role: Role,
    /// Version of the kubelet that runs.
    pub kubelet: Option<Version>,
    /// Container runtime, such as `containerd://2.1.4`.
    pub runtime: String,
    /// Static pods of Kubernetes that run, with their versions if the images have one.
    pub components: BTreeMap<String, Option<Version>>,
    /// Image of its member of etcd, if that is a static pod.
    pub etcd: Option<String>,
    /// Version that its API server emulates.
    pub emulated: Option<Version>,
    pub access: Access,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    ControlPlane,
    Worker,
    /// In neither group of the inventory.
    Unlisted,
}

/// The run's access to a host.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Access {
    /// The inventory or `--limit` leaves the host out.
    NotSelected,
    Unreachable,
    Reached(Host),
}

/// The versions on a host.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Host {
    pub(super) kubeadm: Option<Version>,
    pub(super) kubelet: Option<Version>,
    pub(super) kubectl: Option<Version>,
    /// Versions in the manifests of the components, which can be ahead of their pods.
    pub(super) manifests: Vec<Option<Version>>,
    /// Versions of the saved states.
    pub(super) saved: Vec<Version>,
    /// Target of a run of kubeadm whose checks were not completed.
    pub(super) interrupted: Option<Version>,
}

/// The answers of the API that have versions.
pub(crate) struct ApiView<'a> {
    /// Version of the API server that has answered.
    pub version: &'a str,
    pub nodes: &'a [kubernetes::Node],
    /// At least the pods in `kube-system`.
    pub pods: &'a [Pod],
    /// kubeadm's `ClusterConfiguration`.
    pub configuration: &'a ClusterConfiguration,
    /// Versions that API servers emulate, by node.
    pub emulated: &'a BTreeMap<String, Version>,
}

/// Returns the hosts in the usual groups.
pub(crate) fn usual_roles(context: &Context) -> Roles {
    Roles::from_groups(context, CONTROL_PLANES, WORKERS)
}

impl Role {
    fn new(roles: &Roles, name: &str) -> Self {
        if roles.control_planes.iter().any(|host| host == name) {
            Self::ControlPlane
        } else if roles.workers.iter().any(|host| host == name) {
            Self::Worker
        } else {
            Self::Unlisted
        }
    }
}

impl Observed {
    /// Combines the answers of the API with those of the hosts. Hosts without an entry in `access`
    /// are not selected.
    pub(crate) fn new(
        api: &ApiView<'_>,
        inventory: &Roles,
        mut access: BTreeMap<String, Access>,
    ) -> Self {
        let objects: BTreeMap<_, _> = api.nodes.iter().map(|node| (node.name(), node)).collect();
        let mut components = component_versions(api.pods);
        let mut etcd = etcd_images(api.pods);

        // A control plane node comes first even if it has no Node, so that no other one takes its place.
        let mut names = inventory.control_planes.clone();
        let others = objects.keys().map(|name| (*name).to_owned());
        for name in others.chain(components.keys().cloned()) {
            if !names.contains(&name) {
                names.push(name);
            }
        }

        let nodes = names.into_iter().map(|name| {
            let object = objects.get(name.as_str());
            Node {
                role: Role::new(inventory, &name),
                kubelet: object.and_then(|node| node.kubelet()),
                runtime: object.map(|node| node.runtime().to_owned()).unwrap_or_default(),
                components: components.remove(&name).unwrap_or_default(),
                etcd: etcd.remove(name.as_str()).map(str::to_owned),
                emulated: api.emulated.get(&name).copied(),
                access: access.remove(&name).unwrap_or(Access::NotSelected),
                name,
            }
        });
        Self {
            served: Version::parse(api.version),
            configured: api.configuration.version(),
            is_emulation_configured: configured_emulation(api.configuration).is_some(),
            pinned_etcd: etcd_flags::pinned(api.configuration),
            proxy: proxy(api),
            nodes: nodes.collect(),
        }
    }

    pub(super) fn control_planes(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|node| node.role == Role::ControlPlane)
    }

    /// Returns the version of the cluster: that of its oldest component.
    pub(crate) fn oldest_component(&self) -> Option<Version> {
        self.components().min().or(self.served)
    }

    pub(super) fn newest_component(&self) -> Option<Version> {
        self.components().max().or(self.served)
    }

    fn components(&self) -> impl Iterator<Item = Version> {
        self.nodes.iter().flat_map(Node::component_versions).flatten()
    }
}

impl Node {
    pub(super) fn is_selected(&self) -> bool {
        self.access != Access::NotSelected
    }

    pub(super) fn host(&self) -> Option<&Host> {
        match &self.access {
            Access::Reached(host) => Some(host),
            Access::NotSelected | Access::Unreachable => None,
        }
    }

    /// Returns the versions of its components, as they run and as their manifests have them.
    pub(super) fn component_versions(&self) -> impl Iterator<Item = Option<Version>> {
        let manifests = self.host().into_iter().flat_map(|host| &host.manifests);
        self.components.values().chain(manifests).copied()
    }

    pub(super) fn apiserver(&self) -> Option<Version> {
        self.components.get(API_SERVER).copied().flatten()
    }
}

impl From<&Versions> for Access {
    fn from(versions: &Versions) -> Self {
        let now = &versions.now;
        let manifests = COMPONENTS.iter().filter_map(|name| now.components.get(*name));
        Self::Reached(Host {
            kubeadm: now.kubeadm.as_deref().and_then(Version::parse),
            kubelet: now.kubelet.as_deref().and_then(Version::parse),
            kubectl: now.packages.get("kubectl").and_then(|text| Version::parse(text)),
            manifests: manifests.map(|tag| Version::parse(tag)).collect(),
            saved: versions.saved.iter().filter_map(|text| Version::parse(text)).collect(),
            interrupted: versions.interrupted.as_deref().and_then(Version::parse),
        })
    }
}

/// Returns kubeadm's `ClusterConfiguration`; null if it cannot be read.
pub(crate) async fn cluster_configuration(api: &Api) -> Result<ClusterConfiguration, ApiError> {
    let map = api.get_opt(&KUBEADM_CONFIG).await?.unwrap_or(Json::Null);
    Ok(ClusterConfiguration::from_map(&map))
}

/// Returns the version that kubeadm's configuration lets the control plane emulate.
pub(crate) fn configured_emulation(configuration: &ClusterConfiguration) -> Option<Version> {
    ["apiServer", "controllerManager", "scheduler"].into_iter().find_map(|section| {
        let (_, version) = configuration
            .extra_args(section)
            .into_iter()
            .find(|(name, _)| name == emulation::VERSION)?;
        emulation::parse(&version)
    })
}

/// Returns the version of the API server on each node that runs one as a static pod.
pub(crate) fn apiservers(pods: &[Pod]) -> BTreeMap<String, Version> {
    let nodes = component_versions(pods).into_iter();
    nodes.filter_map(|(node, components)| Some((node, (*components.get(API_SERVER)?)?))).collect()
}

/// Returns the image of etcd on each node that runs it as a static pod.
pub(crate) fn etcd_images(pods: &[Pod]) -> BTreeMap<&str, &str> {
    let is_etcd = |pod: &&Pod| {
        pod.is_mirror()
            && pod.metadata.namespace == "kube-system"
            && pod.metadata.name == format!("{ETCD}-{}", pod.spec.node_name)
    };
    let images = pods.iter().filter(is_etcd).filter_map(|pod| {
        Some((pod.spec.node_name.as_str(), pod.spec.containers.first()?.image.as_str()))
    });
    images.collect()
}

/// Returns the version of the newest kube-proxy: a node that is down keeps an old pod forever.
fn proxy(api: &ApiView<'_>) -> Option<Version> {
    if !api.configuration.has_proxy() {
        return None;
    }
    let pods = api.pods.iter().filter(|pod| {
        pod.metadata.namespace == "kube-system"
            && pod.metadata.label("k8s-app") == Some("kube-proxy")
    });
    pods.filter_map(image_version).max()
}

#[cfg(test)]
pub(super) mod testing {
    use super::*;
    use crate::upgrade::plan::Request;
    use kup_node::emulation::Step;

    pub(crate) fn version(text: &str) -> Version {
        Version::parse(text).expect("a version")
    }

    pub(crate) fn request(target: &str) -> Request {
        let target = version(target);
        Request {
            target,
            step: Step::Whole,
            kubelets: true,
            containerd: String::new(),
            updated: [].into(),
        }
    }

    /// Returns a cluster in which everything has one version, and all hosts answer.
    pub(crate) fn cluster(text: &str, control_planes: usize, workers: usize) -> Observed {
        let version = version(text);
        let planes = (1..=control_planes).map(|n| (format!("cp{n}"), Role::ControlPlane));
        let workers = (1..=workers).map(|n| (format!("w{n}"), Role::Worker));

        let nodes = planes.chain(workers).map(|(name, role)| {
            let components = COMPONENTS.iter().filter(|_| role == Role::ControlPlane);
            let mut node = Node {
                name,
                role,
                kubelet: None,
                runtime: "containerd://1.7.27".to_owned(),
                components: components.map(|name| ((*name).to_owned(), Some(version))).collect(),
                etcd: None,
                emulated: None,
                access: Access::Reached(Host::default()),
            };
            node.install_all(version);
            node
        });
        Observed {
            served: Some(version),
            configured: Some(version),
            is_emulation_configured: false,
            pinned_etcd: None,
            proxy: Some(version),
            nodes: nodes.collect(),
        }
    }

    impl Node {
        pub(in crate::upgrade::plan) fn host_mut(&mut self) -> &mut Host {
            match &mut self.access {
                Access::Reached(host) => host,
                other => panic!("{other:?}"),
            }
        }

        /// Installs the three packages, and restarts the kubelet.
        pub(in crate::upgrade::plan) fn install_all(&mut self, version: Version) {
            self.kubelet = Some(version);
            let host = self.host_mut();
            host.kubeadm = Some(version);
            host.kubelet = Some(version);
            host.kubectl = Some(version);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::testing::version;
    use super::*;

    fn pod(node: &str, labels: &Json, image: &str) -> Pod {
        let metadata = json!({"namespace": "kube-system", "labels": labels});
        let spec = json!({"nodeName": node, "containers": [{"image": image}]});
        Pod::read(&json!({"metadata": metadata, "spec": spec})).expect("a pod")
    }

    fn observe(pods: &[Pod], configuration: &Json) -> Observed {
        let configuration = &configuration.clone().into();
        let nodes = ["w1", "cp1", "other"].map(|name| json!({"metadata": {"name": name}}));
        let nodes = nodes.map(|node| kubernetes::Node::read(&node).expect("a node"));
        let emulated = BTreeMap::new();
        let api =
            ApiView { version: "v1.33.4", nodes: &nodes, pods, configuration, emulated: &emulated };
        let inventory =
            Roles { control_planes: vec!["cp1".to_owned()], workers: vec!["w1".to_owned()] };
        Observed::new(&api, &inventory, [("w1".to_owned(), Access::Unreachable)].into())
    }

    #[test]
    fn nodes_have_their_roles_and_components() {
        let pods = [
            pod("cp1", &json!({"component": "kube-apiserver"}), "host:5000/api:v1.33.4@sha256:00"),
            pod("cp1", &json!({"component": "kube-scheduler"}), "scheduler:v1.32.3"),
            pod("cp1", &json!({"component": "etcd"}), "etcd:3.5.21"),
        ];

        let observed = observe(&pods, &Json::Null);

        let nodes = observed.nodes.iter().map(|node| (&*node.name, node.role, node.is_selected()));
        assert_eq!(
            nodes.collect::<Vec<_>>(),
            [
                ("cp1", Role::ControlPlane, false),
                ("other", Role::Unlisted, false),
                ("w1", Role::Worker, true)
            ]
        );
        assert_eq!(observed.oldest_component(), Some(version("1.32.3")));
        assert_eq!(observed.newest_component(), Some(version("1.33.4")));
    }

    #[test]
    fn newest_proxy_counts_unless_kubeadm_leaves_it_alone() {
        let labels = json!({"k8s-app": "kube-proxy"});
        let pods = [pod("w1", &labels, "proxy:v1.32.3"), pod("cp1", &labels, "proxy:v1.33.4")];

        assert_eq!(observe(&pods, &Json::Null).proxy, Some(version("1.33.4")));
        assert_eq!(observe(&pods, &json!({"proxy": {"disabled": true}})).proxy, None);
    }
}
