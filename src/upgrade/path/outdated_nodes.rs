//! Module `outdated_nodes`: the nodes to drain, for copies of the playbooks that have no plan.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, cluster,
};
use crate::kubernetes::node;
use crate::upgrade::plan::{component_versions, is_other_containerd, kubelet, system_pods};
use kup_host::module_utils::args::Text;
use kup_host::version::Version;

/// Lists the nodes whose kubelet, containerd or components of the control plane do not have the version as `nodes`, and those
/// with another containerd also as `containerd`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct OutdatedNodes {
    /// Version of Kubernetes.
    version: Text,
    /// Version of containerd, such as `2.1.4` or `2.1`. Default, also if it is empty: any version.
    #[serde(default)]
    containerd_version: Text,
    /// Path of a kubeconfig on this machine, or `group:NAME` for the cluster whose control planes are
    /// in this inventory group. Default: K8S_AUTH_KUBECONFIG, or admin.conf of the first control plane
    /// node.
    kubeconfig: Option<String>,
    /// Context in the kubeconfig. Default: its current context.
    context: Option<String>,
}

impl Action for OutdatedNodes {
    const DECLARATION: Declaration =
        Declaration::new("outdated_nodes", Repeat::Reads, Locking::None, ClusterEffect::None);
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let api =
            cluster::api(context, self.kubeconfig.as_deref(), self.context.as_deref()).await?;
        let components = component_versions(&system_pods(&api).await?);
        let target = Version::parse(&self.version.0);

        let mut outdated = Vec::new();
        let mut containerd = Vec::new();
        for node in node::all(&api).await? {
            let name = node["metadata"]["name"].as_str().unwrap_or_default();
            let runtime = node["status"]["nodeInfo"]["containerRuntimeVersion"].as_str();
            let needs_containerd =
                is_other_containerd(runtime.unwrap_or_default(), &self.containerd_version.0);
            // The copies take a backup only if a node is outdated.
            let of_node = components.get(name).into_iter().flat_map(|own| own.values());
            let mut versions = of_node.copied().chain([kubelet(&node)]);

            if needs_containerd || versions.any(|version| version != target) {
                outdated.push(name.to_owned());
            }
            if needs_containerd {
                containerd.push(name.to_owned());
            }
        }
        Ok(Outcome::default().with("nodes", outdated).with("containerd", containerd))
    }
}
