//! Module `outdated_nodes`: the nodes to drain, for copies of the playbooks that have no plan.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::node;
use crate::upgrade::cluster::{self, ClusterContext};
use crate::upgrade::plan::{component_versions, containerd::is_older, system_pods};
use kup_host::module_utils::args::Text;
use kup_host::module_utils::{SchemaOf, schema_of};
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
}

#[derive(Serialize, JsonSchema)]
struct Outdated {
    /// Nodes on which something lacks the version.
    nodes: Vec<String>,
    /// Nodes that have another version of containerd.
    containerd: Vec<String>,
}

impl Action for OutdatedNodes {
    const DECLARATION: Declaration =
        Declaration::new("outdated_nodes", Repeat::Reads, Locking::None, ClusterEffect::None)
            .step();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Outdated>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let api = cluster::api(context).await?;
        let components = component_versions(&system_pods(&api).await?);
        let target = Version::parse(&self.version.0);

        let names = context.node_names().await;
        let mut outdated = Vec::new();
        let mut containerd = Vec::new();
        for node in node::all(&api).await? {
            let name = node.name();
            let needs_containerd = is_older(node.runtime(), &self.containerd_version.0);
            // The copies take a backup only if a node is outdated.
            let of_node = components.get(name).into_iter().flat_map(|own| own.values());
            let mut versions = of_node.copied().chain([node.kubelet()]);

            if needs_containerd || versions.any(|version| version != target) {
                outdated.push(names.host(name).to_owned());
            }
            if needs_containerd {
                containerd.push(names.host(name).to_owned());
            }
        }
        Ok(Outcome::from_output(&Outdated { nodes: outdated, containerd }))
    }
}
