//! The time that a batch takes. The next one waits for the evicted pods, and a budget lets only some of them move at a time.

use std::collections::HashMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::budgets::Budgets;
use crate::kubernetes::Pod;
use crate::upgrade::precheck::input::{Cluster, World};

/// Seconds for the components and the kubelet of a control plane node, and for the packages and kubelets of a batch of
/// workers, from the figures in docs/versions.md.
const CONTROL_PLANE: u64 = 170;
const BATCH: u64 = 45;
/// Seconds for each turn in the rollout of kube-proxy: a batch, or a node that is in none.
const PROXY: u64 = 5;
/// A pod that has become ready this long after its creation has probably been ready before.
const LONGEST_START: Duration = Duration::from_mins(15);

/// The PodDisruptionBudget for which a batch mostly waits.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct SlowBudget {
    pub name: String,
    pub seconds: u64,
}

pub(super) struct Pace<'a> {
    budgets: Budgets<'a>,
    /// Seconds that the fastest pod of each workload has needed to become ready.
    starts: HashMap<String, u64>,
    soak: u64,
    proxy_turns: u64,
}

impl<'a> Pace<'a> {
    pub(super) fn new(world: &World, cluster: &'a Cluster) -> Self {
        let mut starts = HashMap::new();
        for pod in &cluster.pods {
            let time = pod.time_to_ready().and_then(|time| Duration::try_from(time).ok());
            if let Some((workload, time)) =
                pod.workload().zip(time.filter(|time| *time <= LONGEST_START))
            {
                let fastest = starts.entry(workload).or_insert(u64::MAX);
                *fastest = time.as_secs().min(*fastest);
            }
        }
        let batches = &world.plan.batches;
        let others = cluster.nodes.len().saturating_sub(batches.iter().map(Vec::len).sum());
        Self {
            budgets: Budgets::new(cluster),
            starts,
            soak: world.plan.soak.as_secs(),
            proxy_turns: (batches.len() + others) as u64,
        }
    }

    fn start(&self, pod: &Pod) -> u64 {
        pod.workload().and_then(|workload| self.starts.get(&workload).copied()).unwrap_or(0)
    }

    /// Returns the budget that needs the most time to let these pods move.
    fn slowest_budget(&self, evicted: &[&Pod]) -> Option<SlowBudget> {
        let mut covered = HashMap::new();
        for pod in evicted {
            for (index, budget) in self.budgets.covering(pod) {
                let (_, pods, start) = covered.entry(index).or_insert((budget, 0_u64, 0));
                *pods += 1;
                *start = self.start(pod).max(*start);
            }
        }

        let times = covered.into_values().map(|(budget, pods, start)| {
            let rounds = pods.div_ceil(budget.disruptions_allowed.max(1).unsigned_abs());
            (rounds * start, rounds, budget.full_name())
        });
        let (seconds, _, name) = times.filter(|(_, rounds, _)| *rounds > 1).max()?;
        Some(SlowBudget { name, seconds })
    }

    /// Returns the minutes of a batch, and the budget that takes most of them. The last control plane node includes the add-ons,
    /// and the last batch of workers has no soak.
    pub(super) fn estimate(
        &self,
        evicted: &[&Pod],
        is_control_plane: bool,
        is_last: bool,
    ) -> (usize, Option<SlowBudget>) {
        let own = match (is_control_plane, is_last) {
            (true, true) => CONTROL_PLANE + PROXY * self.proxy_turns,
            (true, false) => CONTROL_PLANE,
            (false, true) => BATCH,
            (false, false) => BATCH + self.soak,
        };
        let budget = self.slowest_budget(evicted);
        let starts = evicted.iter().map(|pod| self.start(pod));
        let moves = starts.chain(budget.iter().map(|budget| budget.seconds)).max().unwrap_or(0);

        let minutes = usize::try_from((own + moves + 30) / 60).unwrap_or(usize::MAX);
        (minutes, budget.filter(|budget| budget.seconds > own && budget.seconds == moves))
    }
}
