//! Module `awaiting_nodes`: marks the workers that wait for their upgrade, so that evicted pods prefer the others.

use futures::FutureExt;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::node;
use crate::upgrade::cluster::{self, ClusterContext, lock};
use kup_host::module_utils::{Needs, SchemaOf, needs_nothing, schema_of};
use kup_host::version::Version;

/// Name of the marks in cleanup messages.
const MARKS: &str = "the taints of the nodes that wait for their upgrade";

/// Gives the workers of the play whose kubelet does not have the version yet a taint with the effect PreferNoSchedule.
/// Evicted pods then prefer nodes where they can stay. `kubectl_drain` removes the taint when it restores a node, and the
/// end of the run removes all that are left.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct AwaitingNodes {
    /// Version to which the kubelets are upgraded.
    version: Version,
}

#[derive(Serialize, JsonSchema)]
struct Marked {
    /// Nodes that wait for their upgrade.
    nodes: Vec<String>,
}

impl Action for AwaitingNodes {
    const DECLARATION: Declaration = Declaration::new(
        "awaiting_nodes",
        Repeat::Converges,
        Locking::TakesItself,
        ClusterEffect::Changes,
    )
    .step();
    const NEEDS: Needs<Self> = needs_nothing();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Marked>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let version = self.version;
        let api = cluster::persistent_api(context).await?;
        if !context.check {
            // Removes the marks of earlier runs, so it comes before the nodes are read.
            lock::enter(context).await?;
        }
        let hosts = context.nodes_in("ansible_play_hosts_all").await;
        let mut nodes = node::all(&api).await?;
        nodes.retain(|node| node.kubelet() != Some(version) && hosts.contains(&node.metadata.name));
        let names: Vec<_> = nodes.iter().map(|node| node.name().to_owned()).collect();
        if context.check || names.is_empty() {
            return Ok(Outcome::default().with_output(&Marked { nodes: names }));
        }
        let cleanup = api.clone();
        context.session.undo.register_temporary(MARKS, move || {
            async move { node::unmark_all(&cleanup).await.map_err(|error| error.to_string()) }
                .boxed()
        });
        let unmarked = nodes.iter().filter(|node| !node.awaits_upgrade());
        let unmarked: Vec<_> = unmarked.map(|node| node.name().to_owned()).collect();
        let changed = !unmarked.is_empty();
        let mark = async move { node::set_all_await_upgrade(&api, &unmarked, true).await };
        let marked = context.session.undo.complete(mark).await;
        marked
            .ok_or_else(|| Error::failed("cannot taint the nodes: the task was interrupted"))??;
        Ok(Outcome::changed(changed).with_output(&Marked { nodes: names }))
    }
}
