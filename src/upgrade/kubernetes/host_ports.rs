//! Ports that movable pods serve on the addresses of their nodes.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{Api, ApiError, pod};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct HostPort {
    /// Empty if its pod waits for a node.
    pub node: String,
    pub port: u16,
    /// `NAMESPACE/NAME`
    pub workload: String,
}

/// Lists the ports, except those of DaemonSets and static pods.
pub async fn all(api: &Api) -> Result<BTreeSet<HostPort>, ApiError> {
    let mut pods = pod::all(api).await?;
    pods.retain(|pod| {
        !(pod.is_of_daemon_set() || pod.is_mirror() || pod.is_finished() || pod.is_ending())
    });

    let ports = pods.iter().flat_map(|pod| {
        pod.host_ports().map(|port| HostPort {
            node: pod.spec.node_name.clone(),
            port,
            workload: pod.workload().unwrap_or_else(|| pod.name()),
        })
    });
    Ok(ports.collect())
}
