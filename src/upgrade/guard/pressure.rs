//! Module `node_pressure`: stops an upgrade whose downloads have made a kubelet evict pods.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value as Json;

use super::workloads::Expectation;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, hinted,
};
use crate::kubernetes::health::Health;
use crate::kubernetes::node;
use crate::upgrade::cluster::{self, ClusterContext};
use crate::upgrade::precheck::{Id, Ignore};
use kup_host::module_utils::args::TextList;
use kup_node::node_probe::NodeProbe;

/// Fails if a node has come under pressure since an earlier time. It also measures the disks of the hosts, because a kubelet takes
/// some seconds to notice.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NodePressure {
    /// Hosts to check.
    hosts: TextList,
    /// Registered result of `k8s_health` from that time. Default: `kup.baseline` in the built-in playbooks; elsewhere nothing is checked.
    health_before: Option<Json>,
    /// Findings to ignore, as in `precheck`. `node-pressure:NODE` accepts a node. Default: none.
    #[serde(default)]
    ignore: TextList,
}

impl Action for NodePressure {
    const DECLARATION: Declaration =
        Declaration::new("node_pressure", Repeat::Reads, Locking::None, ClusterEffect::None).step();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let ignore = Ignore::from_names(&self.ignore.0).map_err(Error::failed)?;
        let expectation =
            Expectation { before: self.health_before.as_ref(), ignored: &[], findings: &[] };
        let before = expectation.demands(context)?.start;
        let Some(earlier) = before.as_ref().and_then(Health::nodes_under_pressure) else {
            return Ok(Outcome::default());
        };
        let mut nodes: Vec<String> = context.node_names().await.nodes(&self.hosts.0);
        nodes.retain(|node| {
            !earlier.contains(node)
                && !ignore.iter().any(|ignore| ignore.covers(Id::NodePressure, node))
        });

        let mut reasons = BTreeMap::new();
        for node in node::all(&cluster::api(context).await?).await? {
            if let Some(pressure) = node.pressure().filter(|_| nodes.contains(&node.metadata.name))
            {
                reasons.insert(node.metadata.name, format!("it reports {pressure}"));
            }
        }
        // The next task on a host reports that it does not answer.
        let calls = nodes.into_iter().map(|node| (node, NodeProbe::pressure())).collect();
        for (node, answer) in context.call_all(calls).await {
            reasons.extend(
                answer
                    .ok()
                    .and_then(|pressure| pressure.full)
                    .map(|disk| (node, format!("for {}, {}", disk.path, disk.describe()))),
            );
        }
        if reasons.is_empty() {
            return Ok(Outcome::default());
        }

        let lines = reasons.iter().map(|(node, reason)| {
            format!("{node} has come under pressure during this run: {reason}")
        });
        Err(Error::Failed(hinted!(
            "cannot begin the upgrade while kubelets evict pods\n{}", lines.collect::<Vec<_>>().join("\n");
            hint: "free up space or memory there, and resume; a kubelet reports pressure for five more minutes. To \
                   continue anyway, add {}:NODE to precheck_ignore", Id::NodePressure
        )))
    }
}
