//! Module `awaiting_nodes`: marks the workers that wait for their upgrade, so that evicted pods prefer the others.

use futures::FutureExt;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, cluster, lock,
};
use crate::kubernetes::node;
use crate::upgrade::plan;
use kup_host::module_utils::args::{self, Text};

/// Name of the marks in cleanup messages.
const MARKS: &str = "the taints of the nodes that wait for their upgrade";

/// Gives the workers of the play whose kubelet does not have the version yet a taint with the effect PreferNoSchedule.
/// Evicted pods then prefer nodes where they can stay. `kubectl_drain` removes the taint when it restores a node, and the
/// end of the run removes all that are left.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct AwaitingNodes {
    /// Version to which the kubelets are upgraded.
    version: Text,
    /// Path of a kubeconfig on this machine, or `group:NAME` for the cluster whose control planes are
    /// in this inventory group. Default: K8S_AUTH_KUBECONFIG, or admin.conf of the first control plane
    /// node.
    kubeconfig: Option<String>,
    /// Context in the kubeconfig. Default: its current context.
    context: Option<String>,
}

impl Action for AwaitingNodes {
    const DECLARATION: Declaration = Declaration::new(
        "awaiting_nodes",
        Repeat::Converges,
        Locking::TakesItself,
        ClusterEffect::Changes,
    );
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let version = args::version(&self.version.0)?;
        let (kubeconfig, kube_context) = (self.kubeconfig.as_deref(), self.context.as_deref());
        let api = cluster::persistent_api(context, kubeconfig, kube_context).await?;
        if !context.check {
            // Removes the marks of earlier runs, so it comes before the nodes are read.
            lock::enter(context, kubeconfig, kube_context).await?;
        }
        let hosts = cluster::hosts_in(context, "ansible_play_hosts_all");
        let nodes = node::all(&api).await?;
        let nodes = nodes.iter().filter(|node| plan::kubelet(node) != Some(version));
        let nodes =
            nodes.filter_map(|node| Some((node.pointer("/metadata/name")?.as_str()?, node)));
        let nodes: Vec<_> =
            nodes.filter(|(name, _)| hosts.iter().any(|host| host == name)).collect();
        let names: Vec<_> = nodes.iter().map(|(name, _)| *name).collect();
        if context.check || names.is_empty() {
            return Ok(Outcome::default().with("nodes", names));
        }
        let cleanup = api.clone();
        context.session.undo.register_temporary(MARKS, move || {
            async move { node::unmark_all(&cleanup).await.map_err(|error| error.to_string()) }
                .boxed()
        });
        let unmarked = nodes.iter().filter(|(_, node)| !node::awaits_upgrade(node));
        let unmarked: Vec<_> = unmarked.map(|(name, _)| (*name).to_owned()).collect();
        let changed = !unmarked.is_empty();
        let mark = async move { node::set_all_await_upgrade(&api, &unmarked, true).await };
        let marked = context.session.undo.complete(mark).await;
        marked
            .ok_or_else(|| Error::failed("cannot taint the nodes: the task was interrupted"))??;
        Ok(Outcome::changed(changed).with("nodes", names))
    }
}
