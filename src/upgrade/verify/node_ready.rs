//! Module `node_ready`: waits until a node works again.

use std::sync::OnceLock;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Milestone, Outcome, Repeat, hinted,
};
use crate::kubernetes::objects::lease::Lease;
use crate::kubernetes::poll::{Check, Poll};
use crate::kubernetes::{Api, ApiError, Node, node};
use crate::upgrade::cluster::node_test::{LongWait, Tester};
use crate::upgrade::cluster::{self, ClusterContext};
use kup_host::module_utils::args::{Number, Text};

/// Longest interval between checks.
const PAUSE: Duration = Duration::from_millis(500);

/// Waits until the node of the host is Ready, by a report of the kubelet that runs now: one with `kubelet_version`, or
/// else one after a renewal of the node's Lease. In check mode, does not wait.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NodeReady {
    /// Version of the kubelet. Default, also if it is empty: any version.
    #[serde(default)]
    kubelet_version: Text,
    /// Maximum time to wait in seconds. Default: 300.
    #[serde(default = "cluster::default_timeout")]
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
        let poll = Poll::new(self.timeout.seconds(), PAUSE).with_backoff();
        let api = api.with_end(poll.end());
        let name = &context.node_name().await;
        let version = self.kubelet_version.0.trim_start_matches('v');

        let first_lease = OnceLock::new();
        let tester = Tester::new(context, &api, name);
        let long_wait = LongWait::new(tester.clone());
        let check = || async {
            // The API server of a control plane node restarts with it, so errors are reasons to wait too.
            let state = look(&api, name, version, &first_lease).await;
            let state = state.unwrap_or_else(|error| Check::Waiting(error.to_string()));
            if let Check::Waiting(reason) = &state {
                context.progress(format!(
                    "waiting for node {name}: {}",
                    long_wait.explain(context, reason).await
                ));
            }
            Ok::<_, Error>(state)
        };
        let Check::Waiting(reason) = poll.until(check, |_: &String| ()).await? else {
            let kubelet =
                (!version.is_empty()).then(|| Milestone::Kubelet { version: version.to_owned() });
            return Ok(Outcome::default().with_milestones(kubelet));
        };

        // The Node has the last report of the previous kubelet.
        let reason =
            if tester.has_no_kubelet().await { "its kubelet does not run" } else { &reason };
        let reason = format!("{reason}\n{}", long_wait.errors().await);
        let failure = hinted!(
            "node {name} is not back after {} seconds: {}", self.timeout.0, reason.trim_end();
            hint: "the whole log is in 'journalctl -u kubelet' on the host"
        );

        // Otherwise the summary would take the restarted kubelet for the installed one.
        let reported = node::get(&api, name).await.ok().filter(|_| !version.is_empty());
        let kubelet = reported.map(|node| Milestone::Kubelet {
            version: node.kubelet_version().trim_start_matches('v').to_owned(),
        });
        Err(failure.with_milestones(kubelet).into())
    }
}

/// Looks at a node once. Without a version, its Lease has to differ from the `first` one that was read.
async fn look(
    api: &Api,
    name: &str,
    version: &str,
    first: &OnceLock<String>,
) -> Result<Check<()>, ApiError> {
    if version.is_empty() {
        let lease: Lease = api.get_as(&*node::LEASES.object(name)?).await?;
        let renewed = &lease.metadata.resource_version;
        if first.get_or_init(|| renewed.clone()) == renewed {
            return Ok(Check::Waiting("its kubelet has not renewed its Lease".to_owned()));
        }
    }
    Ok(obstacle(&node::get(api, name).await?, version).map_or(Check::Done(()), Check::Waiting))
}

/// Returns the reason why a node is not Ready with this version of the kubelet, which can be empty.
pub(super) fn obstacle(node: &Node, version: &str) -> Option<String> {
    let running = node.kubelet_version();
    if !version.is_empty() && running.trim_start_matches('v') != version {
        return Some(format!("it last reported kubelet {running}, not v{version}"));
    }
    node.unreadiness()
}
