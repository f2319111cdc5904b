//! The versions that the nodes of a cluster run.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Api, ApiError, CollectionPath, Node, Pod, Query};
use kup_host::version::Version;
use kup_node::image::Image;
use kup_node::layout::COMPONENTS;

static SYSTEM_PODS: CollectionPath = CollectionPath::fixed("/api/v1/namespaces/kube-system/pods");

/// The versions of a cluster's kubelets and static pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Versions {
    pub oldest: Version,
    /// The oldest one in the control plane.
    pub control_plane: Version,
    pub newest: Version,
}

impl Versions {
    /// Reads the static pods. Without the right to do so, the kubelets tell: they get a version last.
    pub async fn read(api: &Api, nodes: &[Node]) -> Result<Self, ApiError> {
        let pods = match system_pods(api).await {
            Err(error) if error.is_hidden() => Vec::new(),
            pods => pods?,
        };
        let components = component_versions(&pods);
        let components: Vec<_> =
            components.values().flat_map(|own| own.values().flatten().copied()).collect();
        let all: Vec<_> =
            nodes.iter().filter_map(Node::kubelet).chain(components.iter().copied()).collect();
        let (Some(&oldest), Some(&newest)) = (all.iter().min(), all.iter().max()) else {
            return Err(ApiError::Other("no node reports its version".to_owned()));
        };

        let of_nodes =
            nodes.iter().filter(|node| node.is_control_plane()).filter_map(Node::kubelet).min();
        Ok(Self {
            oldest,
            control_plane: components.into_iter().min().or(of_nodes).unwrap_or(oldest),
            newest,
        })
    }
}

/// Lists the pods in `kube-system`.
pub async fn system_pods(api: &Api) -> Result<Vec<Pod>, ApiError> {
    api.list_as(&SYSTEM_PODS, &Query::default()).await
}

/// Returns the versions of the static pods of Kubernetes, by node and by component.
pub fn component_versions(pods: &[Pod]) -> BTreeMap<String, BTreeMap<String, Option<Version>>> {
    let mut nodes = BTreeMap::<String, BTreeMap<_, _>>::new();
    for pod in pods.iter().filter(|pod| pod.metadata.namespace == "kube-system") {
        let component = pod.metadata.labels["component"].as_str();
        if let Some(component) = component.filter(|name| COMPONENTS.contains(name)) {
            let node = nodes.entry(pod.spec.node_name.clone()).or_default();
            node.insert(component.to_owned(), image_version(pod));
        }
    }
    nodes
}

/// Returns the version in the tag of a pod's first image.
pub fn image_version(pod: &Pod) -> Option<Version> {
    let image = &pod.spec.containers.first()?.image;
    let tag = Image::new(image).tag?;
    Version::parse(tag)
}
