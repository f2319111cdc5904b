//! Module `left_out_nodes`: no pod starts on a node whose kubelet is newer than the API servers.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::{Api, ApiError, Node, emulation, node};
use crate::upgrade::cluster::{self, ClusterContext};
use crate::upgrade::plan::{apiservers, system_pods};
use crate::upgrade::precheck::few;
use kup_host::module_utils::Quirks;
use kup_host::module_utils::args::{Flag, TextList};
use kup_host::module_utils::{Needs, needs_nothing};
use kup_host::version::Version;

/// Cordons the nodes that a rollback leaves out. Such a cordon ends when a later run selects the node, and finds it Ready with a
/// kubelet that the API servers support. In check mode, does nothing.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct LeftOutNodes {
    /// Nodes to cordon. Default: none.
    #[serde(default)]
    nodes: TextList,
    /// Also cordon each node whose kubelet is newer than an API server, unless no node would be left for pods. Default: false.
    #[serde(default)]
    newer: Flag,
    /// Fail if such a node is schedulable. Default: false.
    #[serde(default)]
    verify: Flag,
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
    const NEEDS: Needs<Self> = needs_nothing();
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

        let newer = if self.newer.0 { newer_nodes(&api).await? } else { Vec::new() };
        for name in &newer {
            changed |= node::leave_out(&api, name).await?;
        }

        if self.verify.0 {
            let served = oldest_served(&api).await?;
            if let Some(violation) =
                node::all(&api).await?.iter().find_map(|node| skew_violation(node, served))
            {
                return Err(Error::failed(violation));
            }
        }

        let mut cordoned = Vec::new();
        let selected = context.nodes_in("ansible_play_hosts").await;
        for node in node::marked_as_left_out(&api).await? {
            if selected.contains(&node.metadata.name)
                && !node.is_cordoned_by_run()
                && is_supported(&api, &node).await?
            {
                node::take_back(&api, &node).await?;
                changed = true;
            } else if node.is_left_out() {
                cordoned.push(node.metadata.name);
            }
        }
        let warning = format!(
            "these nodes stay cordoned, because their kubelet is newer than an API server: {}",
            few(&cordoned)
        );
        let outcome = Outcome::changed(changed);
        Ok(if cordoned.is_empty() || !self.newer.0 {
            outcome
        } else {
            outcome.with("warnings", [warning])
        })
    }
}

/// Returns the oldest version that an API server runs or emulates.
pub(crate) async fn oldest_served(api: &Api) -> Result<Option<Version>, ApiError> {
    let served = apiservers(&system_pods(api).await?).into_values();
    Ok(served.chain(emulation::of_apiservers(api).await?.into_values()).min())
}

pub(crate) fn is_newer(node: &Node, served: Option<Version>) -> bool {
    node.kubelet().zip(served).is_some_and(|(kubelet, served)| kubelet.minor > served.minor)
}

/// Describes a schedulable node whose kubelet is newer than the oldest API server.
pub(crate) fn skew_violation(node: &Node, served: Option<Version>) -> Option<String> {
    let text = format!(
        "node {}: it is schedulable, and its kubelet {} is newer than the API server {}\n\
         hint: upgrade the cluster, or give the node an older kubelet",
        node.name(),
        node.kubelet_version(),
        served?
    );
    (is_newer(node, served) && !node.is_cordoned()).then_some(text)
}

async fn newer_nodes(api: &Api) -> Result<Vec<String>, ApiError> {
    let served = oldest_served(api).await?;
    let (mut newer, others): (Vec<_>, Vec<_>) =
        node::all(api).await?.into_iter().partition(|node| is_newer(node, served));
    if !others.iter().any(Node::takes_workloads) {
        newer.retain(|node| !node.takes_workloads());
    }
    Ok(newer.into_iter().map(|node| node.metadata.name).collect())
}

async fn is_supported(api: &Api, node: &Node) -> Result<bool, ApiError> {
    let served = oldest_served(api).await?;
    Ok(node.is_ready() && served.is_some() && !is_newer(node, served))
}
