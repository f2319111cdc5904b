//! The workloads of a cluster at the start of a run. They tell a workload that has disappeared from one that somebody has deleted
//! or scaled.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::try_join;
use serde::{Deserialize, Serialize};

use super::Unhealthy;
use super::objects::Objects;
use super::services::Services;
use crate::api::unless_hidden;
use crate::daemon_sets::{Assignment, DaemonSets, Fate};
use crate::fingerprint::Fingerprint;
use crate::workloads::Kind;
use crate::{Api, ApiError, node};

/// Number of nodes that a reason lists.
const LISTED: usize = 5;

/// Workloads and Services are given as `NAMESPACE/NAME`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Census {
    /// Number of pods that each workload wants.
    replicas: BTreeMap<Fingerprint, i64>,
    /// Services that select a workload.
    services: BTreeSet<Fingerprint>,
    /// Nodes, grouped by their DaemonSets.
    nodes: Vec<(Assignment, BTreeSet<String>)>,
    /// Nodes whose kubelet was evicting pods.
    pub under_pressure: BTreeSet<String>,
}

impl Census {
    pub(super) async fn read(api: &Api, objects: &Objects) -> Result<Self, ApiError> {
        let mut replicas = BTreeMap::new();
        for workload in objects.workloads.iter().filter(|workload| workload.kind != Kind::Job) {
            *replicas.entry(Fingerprint::new(&workload.metadata.short_name())).or_default() +=
                workload.wanted_pods();
        }

        let sets = unless_hidden(DaemonSets::read(api).await)?;
        let mut nodes: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        let mut under_pressure = BTreeSet::new();
        for node in unless_hidden(node::all(api).await)? {
            under_pressure.extend(node.pressure().map(|_| node.name().to_owned()));
            nodes.entry(sets.assignment(&node)).or_default().insert(node.metadata.name);
        }
        nodes.remove(&Assignment::new());

        Ok(Self {
            replicas,
            services: Services::new(objects)
                .with_workloads()
                .iter()
                .map(|name| Fingerprint::new(name))
                .collect(),
            nodes: nodes.into_iter().collect(),
            under_pressure,
        })
    }

    /// Returns the DaemonSets that have lost nodes since then, although the nodes are still in service.
    pub(super) async fn losses(&self, api: &Api) -> Result<Vec<Unhealthy>, ApiError> {
        if self.nodes.is_empty() {
            return Ok(Vec::new());
        }
        let (sets, nodes) = try_join(DaemonSets::read(api), node::all(api)).await?;

        let mut lost: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for node in nodes.iter().filter(|node| node.is_ready() && !node.is_cordoned()) {
            let Some((before, _)) =
                self.nodes.iter().find(|(_, names)| names.contains(node.name()))
            else {
                continue;
            };
            for set in sets.names().filter(|set| sets.fate(set, node, before) == Fate::Lost) {
                lost.entry(set).or_default().push(node.name());
            }
        }

        let losses = lost.into_iter().map(|(set, nodes)| {
            let more = if nodes.len() > LISTED { " and others" } else { "" };
            let names = nodes[..nodes.len().min(LISTED)].join(", ");
            let reason =
                format!("it no longer runs on {names}{more}, whose labels or taints have changed");
            Unhealthy {
                has_lost_nodes: true,
                ..Unhealthy::new(set.replacen('/', "/daemonsets.apps/", 1), reason)
            }
        });
        Ok(losses.collect())
    }

    /// Returns whether an object is unhealthy only because workloads were deleted or scaled up since then.
    pub(super) fn explains(&self, now: &Unhealthy) -> bool {
        if let Some(pods) = now.pods {
            let then = self.replicas.get(&Fingerprint::new(&now.short_name()));
            return now.rolled_out.is_none()
                && then.is_some_and(|then| pods.wanted > *then && pods.ready >= *then);
        }

        !now.services.is_empty()
            && now.services.iter().all(|service| self.services.contains(&Fingerprint::new(service)))
            && now.workloads.keys().all(|workload| {
                self.replicas.get(&Fingerprint::new(workload)).is_none_or(|then| *then == 0)
            })
    }
}
