//! Module `left_out_nodes`: no pod starts on a node whose kubelet is newer than the API servers.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, cluster,
};
use crate::kubernetes::{Api, ApiError, Node, emulation, node};
use crate::upgrade::plan::{apiservers, system_pods};
use kup_host::module_utils::Quirks;
use kup_host::module_utils::args::TextList;

/// Cordons the nodes that a rollback leaves out. Such a cordon ends when a later run selects the node, and finds it Ready with a
/// kubelet that the API servers support. In check mode, does nothing.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct LeftOutNodes {
    /// Nodes to cordon. Default: none.
    #[serde(default)]
    nodes: TextList,
}

impl Action for LeftOutNodes {
    const DECLARATION: Declaration = Declaration::new(
        "left_out_nodes",
        Repeat::Converges,
        Locking::Takes,
        ClusterEffect::Changes,
    )
    .with_quirks(Quirks { is_routine: true, ..Quirks::NONE })
    .step();
    const ONCE: bool = true;
    const NAMES_CLUSTER: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if context.check {
            return Ok(Outcome::default());
        }
        let api = cluster::api(context).await?;
        let mut changed = false;
        for name in &self.nodes.0 {
            // A restored snapshot can be older than the node.
            if node::find(&api, name).await?.is_some() {
                changed |= node::leave_out(&api, name).await?;
            }
        }

        let selected = context.nodes_in("ansible_play_hosts").await;
        for node in node::marked_as_left_out(&api).await? {
            if selected.contains(&node.metadata.name)
                && !node.is_cordoned_by_run()
                && is_supported(&api, &node).await?
            {
                node::take_back(&api, &node).await?;
                changed = true;
            }
        }
        Ok(Outcome::changed(changed))
    }
}

async fn is_supported(api: &Api, node: &Node) -> Result<bool, ApiError> {
    let served = apiservers(&system_pods(api).await?).into_values();
    let oldest = served.chain(emulation::of_apiservers(api).await?.into_values()).min();

    let versions = node.kubelet().zip(oldest);
    Ok(node.is_ready() && versions.is_some_and(|(kubelet, oldest)| kubelet.minor <= oldest.minor))
}
