//! `kubelet_status`: the kubelet's node, and how long it has been running.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::layout::{API_SERVER, Root};
use super::static_pod::outage::lease;
use super::static_pod::{self, downtime};
use kup_host::module_utils::args::Flag;
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Proof, Repeat,
    SchemaOf, processes, schema_of,
};

/// Seconds after which a new kubelet has restarted the pods that it restarts.
pub const SETTLED: u64 = 10;

/// Returns for how long the kubelet of this host has been running, and the name of its node. Changes nothing on the host.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KubeletStatus {
    /// On a control plane node, wait until the kubelet has been running for ten seconds and the API server is ready, for two minutes
    /// at most: a new version can restart all pods. The run's report counts the time without the API server. Default: `false`.
    #[serde(default)]
    settle: Flag,
    /// After that wait, [release the Leases](guard.md#shorter-outages-of-the-api) of the leaders that the kubelet has restarted.
    /// Default: `true`.
    #[serde(default = "Flag::yes")]
    shorten_outages: Flag,
}

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Age {
    /// Whole seconds since the kubelet has started; null if it is not running.
    pub seconds: Option<f64>,
    /// Name of its node; null on a host that has not joined a cluster.
    pub node: Option<String>,
    /// Whether no process of an API server runs on the host.
    #[serde(default)]
    pub lacks_api_server: bool,
}

impl KubeletStatus {
    pub fn call() -> Call<Age> {
        Call::new(&Self { settle: Flag(false), shorten_outages: Flag(false) })
    }
}

impl Module for KubeletStatus {
    const DECLARATION: Declaration =
        Declaration::new("kubelet_status", Repeat::Reads, Locking::None, ClusterEffect::None)
            .probe();
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Age>];

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let outage = self.settle.0.then(|| {
            let age = youngest().and_then(|age| Duration::try_from_secs_f64(age).ok());
            let left = Duration::from_secs(SETTLED).saturating_sub(age.unwrap_or_default());
            downtime::await_api_server(left)
        });
        if self.settle.0 && self.shorten_outages.0 && !context.check {
            lease::release_abandoned(Root::HOST);
        }

        let seconds = youngest().map(f64::floor);
        let node = super::kubelet::registered_name();
        let age = Age { seconds, node, lacks_api_server: !static_pod::is_running(API_SERVER) };
        Ok(Outcome::from_output(&age)
            .with_proofs(age.node.map(Proof::NodeName))
            .with_milestones(outage.flatten()))
    }
}

/// Returns for how many seconds the latest kubelet has been running.
fn youngest() -> Option<f64> {
    processes::outside_of_containers("kubelet").filter_map(processes::age).min_by(f64::total_cmp)
}
