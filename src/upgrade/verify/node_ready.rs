//! Module `node_ready`: waits until a node works again.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value as Json;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::node_test::Verdicts;
use crate::kubernetes::poll::Poll;
use crate::kubernetes::{Api, CollectionPath, Node, node};
use crate::upgrade::cluster::node_test::Tester;
use crate::upgrade::cluster::{self, ClusterContext};
use kup_host::module_utils::args::{Number, Text};

/// Longest interval between checks.
const PAUSE: Duration = Duration::from_millis(500);
static LEASES: CollectionPath =
    CollectionPath::fixed("/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases");

/// Waits until the node of the host is Ready, by a report of the kubelet that runs now: one with `kubelet_version`, or
/// else one after a renewal of the node's Lease. In check mode, does not wait.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NodeReady {
    /// Version of the kubelet. Default, also if it is empty: any version.
    #[serde(default)]
    kubelet_version: Text,
    /// Maximum time to wait in seconds. Default: 300.
    #[serde(default = "super::default_timeout")]
    timeout: Number,
}

impl Action for NodeReady {
    const DECLARATION: Declaration =
        Declaration::new("node_ready", Repeat::Reads, Locking::None, ClusterEffect::None);
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if context.check {
            return Ok(Outcome::default());
        }
        let api = cluster::persistent_api(context).await?;
        let seconds = u64::try_from(self.timeout.0).unwrap_or(0);
        let poll = Poll::new(Duration::from_secs(seconds), PAUSE).with_backoff();
        let (api, name) = (api.with_end(poll.end()), &context.node_name().await);
        let version = self.kubelet_version.0.trim_start_matches('v');
        let mut first_renewal = None;
        loop {
            // The API server of a control plane node restarts with it, so errors are reasons to wait too.
            let state = match version {
                "" => has_renewed(&api, name, &mut first_renewal).await,
                _ => Ok(()),
            };
            let reason = match state {
                Ok(()) => match node::get(&api, name).await {
                    Ok(node) => obstacle(&node, version),
                    Err(error) => Some(error.to_string()),
                },
                Err(reason) => Some(reason),
            };
            let Some(reason) = reason else { return Ok(Outcome::default()) };
            if poll.has_expired() {
                let tester = Tester::new(context, &api, name);
                // The Node has the last report of the previous kubelet.
                let reason = if tester.has_no_kubelet().await {
                    "its kubelet does not run"
                } else {
                    &reason
                };
                let errors = tester.explain(&Verdicts::default()).await;
                let reason = format!("{reason}\n{errors}");
                let reason = reason.trim_end();
                return Err(Error::failed(format!(
                    "node {name} is not back after {seconds} seconds: {reason}\n\
                     hint: read 'journalctl -u kubelet' on the host"
                )));
            }
            context.progress(format!("waiting for node {name}: {reason}"));
            poll.pause().await;
        }
    }
}

/// Checks that the node's Lease differs from the `first` one that was read.
async fn has_renewed(api: &Api, name: &str, first: &mut Option<Json>) -> Result<(), String> {
    let lease =
        async { api.get(&*LEASES.object(name)?).await }.await.map_err(|error| error.to_string())?;
    let renewed = &lease["metadata"]["resourceVersion"];
    match first.get_or_insert_with(|| renewed.clone()) == renewed {
        true => Err("its kubelet has not renewed its Lease".to_owned()),
        false => Ok(()),
    }
}

/// Returns the reason why a node is not Ready with this version of the kubelet, which can be empty.
pub(super) fn obstacle(node: &Node, version: &str) -> Option<String> {
    let running = node.kubelet_version();
    if !version.is_empty() && running.trim_start_matches('v') != version {
        return Some(format!("it runs kubelet {running}, not v{version}"));
    }
    node.unreadiness()
}
