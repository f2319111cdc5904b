//! Module `awaiting_nodes`: marks the workers that wait for their upgrade, so that evicted pods prefer the others.

use std::collections::HashSet;

use futures::FutureExt;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::node::steering::Workers;
use crate::kubernetes::node::{self, Node};
use crate::upgrade::cluster::{self, ClusterContext, lock};
use kup_host::module_utils::{Needs, SchemaOf, needs_nothing, schema_of};
use kup_host::version::Version;

/// Name of the marks in cleanup messages.
const MARKS: &str = "the taints of the nodes that wait for their upgrade";

/// Gives the workers of the play whose kubelet does not have the version yet a taint with the effect PreferNoSchedule.
/// Evicted pods then prefer nodes where they can stay. Workers of later batches have the taint only while the finished workers
/// that accept the batch's pods outnumber the batch, and are at least three. `kubectl_drain` removes the taint when it restores
/// a node, and the end of the run removes all that are left.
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
        let batch = context.nodes_in("ansible_play_batch").await;
        let all = node::all(&api).await?;
        let (finished, mut nodes): (Vec<_>, Vec<_>) =
            all.iter().partition(|node| node.kubelet() == Some(version));
        nodes.retain(|node| hosts.contains(&node.metadata.name));
        let names: Vec<_> = nodes.iter().map(|node| node.name().to_owned()).collect();
        if context.check || names.is_empty() {
            return Ok(Outcome::default().with_output(&Marked { nodes: names }));
        }

        let (batch, waiting) = nodes.iter().partition(|node| batch.contains(&node.metadata.name));
        let mut workers = Workers { finished, batch, waiting };
        workers.finished.retain(|node| node.takes_workloads() && !node.is_control_plane());
        let avoided: HashSet<_> =
            workers.avoided(&api).await?.into_iter().map(Node::name).collect();
        nodes.retain(|node| node.awaits_upgrade() != avoided.contains(node.name()));
        let (to_mark, to_unmark): (Vec<_>, Vec<_>) = nodes
            .iter()
            .map(|node| node.name().to_owned())
            .partition(|name| avoided.contains(name.as_str()));

        let cleanup = api.clone();
        context.session.undo.register_temporary(MARKS, move || {
            async move { node::unmark_all(&cleanup).await.map_err(|error| error.to_string()) }
                .boxed()
        });
        let mark = async move {
            node::set_all_await_upgrade(&api, &to_unmark, false).await?;
            node::set_all_await_upgrade(&api, &to_mark, true).await
        };
        let marked = context.session.undo.complete(mark).await;
        marked
            .ok_or_else(|| Error::failed("cannot taint the nodes: the task was interrupted"))??;
        Ok(Outcome::changed(!nodes.is_empty()).with_output(&Marked { nodes: names }))
    }
}
