//! Module `proxy_test`: the first new pod of kube-proxy proves that it works, before the others are replaced.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use super::proxy_rollout::{is_outdated, pods_on_ready_nodes};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, hinted,
};
use crate::kubernetes::objects::Object;
use crate::kubernetes::poll::Poll;
use crate::kubernetes::{Api, ApiError, Pod, daemon_sets, node};
use crate::upgrade::cluster::proxy_sync::ProxySync;
use crate::upgrade::cluster::{self, ClusterContext};
use kup_host::module_utils::args::Number;
use kup_host::module_utils::{Needs, needs_nothing};

const PAUSE: Duration = Duration::from_millis(250);

/// Waits for a new pod of kube-proxy while its rollout is held, and fails if that pod crashes, or if its node does not follow a
/// new endpoint as it did before. In check mode, does nothing.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProxyTest {
    /// Seconds to wait for the pod.
    timeout: Number,
}

/// The state of the first new pod.
enum First {
    /// The cluster has no pod to replace.
    Needless,
    Awaited(String),
    Started(Box<Pod>),
}

impl Action for ProxyTest {
    const DECLARATION: Declaration =
        Declaration::new("proxy_test", Repeat::Converges, Locking::Takes, ClusterEffect::Changes)
            .step();
    const NEEDS: Needs<Self> = needs_nothing();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if context.check {
            return Ok(Outcome::default());
        }
        let api = cluster::api(context).await?;
        let poll = Poll::new(self.timeout.seconds(), PAUSE);

        loop {
            match advance(&api).await? {
                First::Needless => return Ok(Outcome::default()),
                First::Awaited(state) if poll.has_expired() => {
                    return Err(Error::failed(format!("cannot roll out kube-proxy: {state}")));
                }
                First::Awaited(state) => context.progress(state),
                First::Started(pod) => {
                    return test(context, &api, &[*pod]).await.map(|()| Outcome::default());
                }
            }
            poll.pause().await;
        }
    }
}

/// Returns whether a new pod can be tested: it is ready, or has crashed.
pub(super) fn has_started(pod: &Pod) -> bool {
    pod.is_available() || pod.has_crashed()
}

/// Fails if one of these new pods has crashed, or if its node does not follow a new endpoint as it did before.
pub(super) async fn test(context: &Context, api: &Api, pods: &[Pod]) -> Result<(), Error> {
    let (pod, problem) = match pods.iter().find(|pod| !pod.is_available()) {
        Some(pod) => (pod, "crashes"),
        None => {
            let nodes: Vec<_> = pods.iter().map(|pod| pod.spec.node_name.clone()).collect();
            let stale = ProxySync::new(context, api).find_stale(&nodes).await;
            let is_stale = |pod: &&Pod| stale.as_ref() == Some(&pod.spec.node_name);
            let Some(pod) = pods.iter().find(is_stale) else { return Ok(()) };
            (pod, "does not apply a new Service")
        }
    };

    let line = pod.last_line(api).await.map(|line| format!(": {line}")).unwrap_or_default();
    let host = context.node_names().await.host(&pod.spec.node_name).to_owned();
    Err(Error::Failed(hinted!(
        "cannot roll out kube-proxy: its new pod on {host} {problem}, so the other nodes keep theirs{line}";
        hint: "correct the cause, run kubectl -n kube-system delete pod {}, and resume; or roll back", pod.metadata.name
    )))
}

/// Looks for the first new pod, and deletes an old one if the DaemonSet has not done that before its hold.
async fn advance(api: &Api) -> Result<First, ApiError> {
    let Some(set) = daemon_sets::proxy(api).await? else { return Ok(First::Needless) };
    let nodes = node::all(api).await?;
    let pods = pods_on_ready_nodes(api, &nodes).await?;

    let is_new = |pod: &&Pod| !is_outdated(pod, &set) && !pod.is_ending();
    if pods.iter().all(|pod| is_new(&pod)) && pods.iter().all(Pod::is_available) {
        return Ok(First::Needless);
    }
    if let Some(pod) = pods.iter().filter(is_new).max_by_key(|pod| pod.metadata.creation_timestamp)
    {
        return Ok(match has_started(pod) {
            true => First::Started(Box::new(pod.clone())),
            false => First::Awaited(format!("its new pod on {} is not ready", pod.spec.node_name)),
        });
    }

    let dead = nodes.iter().filter(|node| !node.is_ready()).count();
    let is_complete =
        (pods.len() + dead) as i64 >= set.wanted_pods() && !pods.iter().any(Pod::is_ending);
    if let Some(old) =
        pods.iter().find(|pod| pod.is_available()).filter(|_| is_complete && set.is_observed())
    {
        api.delete(&Pod::path("kube-system", &old.metadata.name)?, &json!({})).await?;
    }
    Ok(First::Awaited("no node has a new pod of kube-proxy yet".to_owned()))
}
