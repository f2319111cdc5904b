//! The workloads of a cluster at the time of a baseline. They tell a workload that has disappeared from one that somebody has deleted
//! or scaled.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::pods::keeps_crashing;
use super::services::Services;
use super::{Revisions, Survey, Unhealthy, checks};
use crate::daemon_sets::{Assignment, Fate};
use crate::fingerprint::Fingerprint;
use crate::objects::workload::Kind;
use crate::{Node, Pod};

/// Number of nodes that a reason lists.
const LISTED: usize = 5;

/// Workloads and Services are given as `NAMESPACE/NAME`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Census {
    /// Number of pods that each workload wants.
    replicas: BTreeMap<Fingerprint, i64>,
    /// Number of pods that were ready and did not keep crashing, for each other controller, by its name as an object.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    stable: BTreeMap<Fingerprint, i64>,
    /// Services that select a workload.
    services: BTreeSet<Fingerprint>,
    /// Services whose pods finish by themselves, such as that of a Spark driver.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    of_jobs: BTreeSet<Fingerprint>,
    /// Nodes, grouped by their DaemonSets.
    nodes: Vec<(Assignment, BTreeSet<String>)>,
    /// Nodes whose kubelet was evicting pods.
    pub under_pressure: BTreeSet<String>,
    /// Empty in the stored baseline, which has its own.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub revisions: Revisions,
}

impl Census {
    pub(super) fn new(survey: &Survey, pods: &[Pod]) -> Self {
        let Survey { objects, daemon_sets, nodes, .. } = survey;
        let mut replicas = BTreeMap::new();
        for workload in objects.workloads.iter().filter(|workload| workload.kind != Kind::Job) {
            *replicas.entry(Fingerprint::new(&workload.metadata.short_name())).or_default() +=
                workload.wanted_pods();
        }

        let now = Timestamp::now();
        let mut stable = BTreeMap::new();
        for (controller, pods) in survey.of_other_controllers(pods) {
            let working = pods.iter().filter(|pod| pod.is_available() && !keeps_crashing(pod, now));
            stable.insert(Fingerprint::new(&controller), working.map(|_| 1).sum());
        }

        let services = Services::new(objects);
        let fingerprints =
            |names: BTreeSet<String>| names.iter().map(|name| Fingerprint::new(name)).collect();
        let name = |node: &Node| node.name().to_owned();
        Self {
            replicas,
            stable,
            revisions: checks::revisions(&objects.workloads),
            services: fingerprints(services.with_workloads()),
            of_jobs: fingerprints(services.of_jobs(pods)),
            nodes: group(nodes.iter().map(|node| (name(node), daemon_sets.assignment(node)))),
            under_pressure: nodes
                .iter()
                .filter(|node| node.pressure().is_some())
                .map(name)
                .collect(),
        }
    }

    pub(super) fn has_workload(&self, name: &str) -> bool {
        self.replicas.contains_key(&Fingerprint::new(name))
    }

    pub(super) fn stable_pods(&self, controller: &str) -> i64 {
        self.stable.get(&Fingerprint::new(controller)).copied().unwrap_or(0)
    }

    /// Keeps the earlier number of stable pods for the controllers that have fewer now: the upgrade can be the reason.
    pub(super) fn keep_stable_pods(&mut self, before: &Self) {
        for (controller, now) in &mut self.stable {
            *now = before.stable.get(controller).map_or(*now, |then| *then.max(now));
        }
    }

    /// Returns whether a workload has got another pod template since then.
    pub(super) fn is_redeployed(&self, now: &Unhealthy) -> bool {
        let has_changed =
            |(name, revision)| self.revisions.get(name).is_some_and(|then| then != revision);
        now.pods.is_some() && now.revisions.iter().any(has_changed)
    }

    /// Returns the DaemonSets that have lost nodes since then, although the nodes are still in service.
    pub(super) fn losses(&self, now: &Survey) -> Vec<Unhealthy> {
        let (sets, assignments) = (&now.daemon_sets, self.assignments());
        let mut lost: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for node in now.nodes.iter().filter(|node| node.is_ready() && !node.is_cordoned()) {
            let Some(before) = assignments.get(node.name()) else { continue };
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
        losses.collect()
    }

    /// Keeps the DaemonSets that an earlier census has for a node, if they have lost it and are among `broken`, or if the node is
    /// out of service, so that nobody can tell yet.
    pub(super) fn keep_assignments(&mut self, before: &Self, now: &Survey, broken: &[Unhealthy]) {
        let lost = broken.iter().filter(|one| one.has_lost_nodes);
        let lost: BTreeSet<_> = lost.map(|one| Fingerprint::new(&one.short_name())).collect();
        let (earlier, present) = (before.assignments(), self.assignments());

        let assignments = now.nodes.iter().map(|node| {
            let is_in_service = node.is_ready() && !node.is_cordoned();
            let kept = earlier.get(node.name()).copied().into_iter().flatten();
            let kept = kept.filter(|(set, _)| !is_in_service || lost.contains(set));
            let all = kept.chain(present.get(node.name()).copied().into_iter().flatten());
            (node.name().to_owned(), all.map(|(set, at)| (set.clone(), *at)).collect())
        });
        self.nodes = group(assignments);
    }

    /// Returns whether an object is unhealthy only because workloads were deleted or scaled up since then, or jobs have succeeded.
    pub(super) fn explains(&self, now: &Unhealthy) -> bool {
        if let Some(pods) = now.pods {
            let then = self.replicas.get(&Fingerprint::new(&now.short_name()));
            return now.rolled_out.is_none()
                && then.is_some_and(|then| pods.wanted > *then && pods.ready >= *then);
        }

        let was_served = |service: &String| {
            let service = Fingerprint::new(service);
            self.services.contains(&service)
                || now.has_only_succeeded && self.of_jobs.contains(&service)
        };
        !now.services.is_empty()
            && now.services.iter().all(was_served)
            && now.workloads.keys().all(|workload| {
                self.replicas.get(&Fingerprint::new(workload)).is_none_or(|then| *then == 0)
            })
    }

    fn assignments(&self) -> BTreeMap<&str, &Assignment> {
        let groups = self.nodes.iter();
        groups.flat_map(|(sets, names)| names.iter().map(move |name| (&**name, sets))).collect()
    }
}

/// Groups the nodes that have the same DaemonSets.
fn group(nodes: impl Iterator<Item = (String, Assignment)>) -> Vec<(Assignment, BTreeSet<String>)> {
    let mut groups: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for (name, sets) in nodes.filter(|(_, sets)| !sets.is_empty()) {
        groups.entry(sets).or_default().insert(name);
    }
    groups.into_iter().collect()
}
