//! Module `proxy_rollout`: completes the rollout of kube-proxy, also if a node is dead.

use std::collections::BTreeSet;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use super::addons::proxy_problem;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::daemon_sets;
use crate::kubernetes::objects::Object;
use crate::kubernetes::objects::workload::Workload;
use crate::kubernetes::poll::Poll;
use crate::kubernetes::{Api, ApiError, Node, Pod, Query, node};
use crate::upgrade::cluster::{self, proxy_sync::ProxySync};
use kup_host::module_utils::args::Number;
use kup_host::module_utils::{Needs, needs_nothing};

const PAUSE: Duration = Duration::from_secs(1);

/// Waits until kube-proxy is rolled out on all nodes that are Ready. The pod of a dead node stops the DaemonSet's own rollout,
/// so the task then replaces the others, one at a time. After an outage of the API, it then waits as `proxy_sync` does. In check mode, does nothing.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProxyRollout {
    /// Seconds to wait without any progress.
    timeout: Number,
}

impl Action for ProxyRollout {
    const DECLARATION: Declaration = Declaration::new(
        "proxy_rollout",
        Repeat::Converges,
        Locking::Takes,
        ClusterEffect::Changes,
    )
    .step();
    const NEEDS: Needs<Self> = needs_nothing();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let api = cluster::api(context).await?;
        let mut poll = Poll::new(self.timeout.seconds(), PAUSE);
        let mut states = BTreeSet::new();

        while !context.check
            && let Some(state) = advance(&api).await?
        {
            if states.insert(state.clone()) {
                poll = Poll::new(self.timeout.seconds(), PAUSE);
            } else if poll.has_expired() {
                return Err(Error::failed(format!("cannot complete the rollout: {state}")));
            }
            context.progress(state);
            poll.pause().await;
        }
        Box::pin(ProxySync::new(context, &api).wait(false)).await?;
        Ok(Outcome::default())
    }
}

/// Replaces the next pod if the DaemonSet cannot. Returns the state of the rollout, unless it is complete.
async fn advance(api: &Api) -> Result<Option<String>, ApiError> {
    let Some(set) = daemon_sets::proxy(api).await? else { return Ok(None) };
    let nodes = node::all(api).await?;
    let dead = nodes.iter().filter(|node| !node.is_ready()).count();
    let problem = proxy_problem(&set, dead);
    if dead == 0 || problem.is_some() || set.is_updated_on_delete() {
        return Ok(problem);
    }

    let pods = pods_on_ready_nodes(api, &nodes).await?;
    // The status of the DaemonSet can still count the pod that was just deleted.
    let wanted = set.wanted_pods();
    let available = pods.iter().filter(|pod| pod.is_available()).count();
    if available < pods.len() || ((available + dead) as i64) < wanted {
        return Ok(Some(format!("kube-proxy is ready on {available} of {wanted} nodes")));
    }

    let Some(next) = pods.iter().find(|pod| is_outdated(pod, &set)) else { return Ok(None) };
    api.delete(&Pod::path("kube-system", &next.metadata.name)?, &json!({})).await?;
    Ok(Some(format!("kube-proxy is replaced on {}", next.spec.node_name)))
}

pub(super) async fn pods_on_ready_nodes(api: &Api, nodes: &[Node]) -> Result<Vec<Pod>, ApiError> {
    let dead: Vec<_> = nodes.iter().filter(|node| !node.is_ready()).map(Node::name).collect();
    let mut pods: Vec<Pod> =
        api.all(Some("kube-system"), &Query::default().with_labels("k8s-app=kube-proxy")).await?;
    pods.retain(|pod| !dead.contains(&pod.spec.node_name.as_str()));
    Ok(pods)
}

pub(super) fn is_outdated(pod: &Pod, set: &Workload<Pod>) -> bool {
    let image = set.spec.template.spec.containers.first().map(|container| container.image.as_str());

    // A webhook can change the image of a new pod, and a rollback the generation of an unchanged template.
    pod.spec.containers.first().map(|container| container.image.as_str()) != image
        && pod.metadata.label("pod-template-generation") != Some(set.revision())
}
