//! Demands that lookups, connections and the kubelets work for each node, as far as they did before.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Verification, stale_state, unhealthy_node};
use crate::actions::call::on_hosts;
use crate::kubernetes::health::{Addresses, Reach, Target, Unhealthy};
use crate::kubernetes::poll::Poll;
use crate::kubernetes::{ApiError, node};
use crate::upgrade::cluster::reach::{self, Results};
use crate::upgrade::lists::few;

/// Time for a node to pass. After a restore, it gets that again when its network plugin has been restarted.
const LIMIT: Duration = Duration::from_secs(60);
/// Time after a restore in which a node that has no stale state passes.
const BEFORE_RESTART: Duration = Duration::from_secs(20);
const PAUSE: Duration = Duration::from_secs(2);

/// The rule for the targets of a node.
struct Judge {
    measured: Reach,
    /// Targets that have worked at least once, from any node.
    possible: BTreeSet<Target>,
}

impl Judge {
    fn new(measured: Reach) -> Self {
        Self { possible: measured.values().flatten().cloned().collect(), measured }
    }

    fn observe(&mut self, results: &Results) {
        let succeeded = results.iter().filter(|(_, streak)| streak.successes > 0);
        self.possible.extend(succeeded.map(|(target, _)| target.clone()));
    }

    /// Returns the failures of a node that count: of what it reached before, or without a measurement, of what any node reaches.
    fn failures<'a>(&self, node: &str, results: &'a Results) -> Vec<(&'a Target, &'a str)> {
        let demanded = self.measured.get(node).unwrap_or(&self.possible);
        let counted = results.iter().filter(|(target, _)| demanded.contains(target));
        counted.filter_map(|(target, streak)| Some((target, streak.error.as_deref()?))).collect()
    }
}

struct Exercise<'a> {
    verification: &'a Verification<'a>,
    judge: Judge,
    /// The last results of the nodes, which are empty before their first try.
    results: BTreeMap<String, Results>,
}

/// Returns the nodes that fail.
pub(super) async fn run(verification: &Verification<'_>) -> Result<Vec<Unhealthy>, ApiError> {
    let (nodes, measured) = (node::all(verification.api).await?, verification.demands.reach());
    let mut chosen = reach::candidates(verification.session, &nodes);
    chosen.retain(|node| !verification.demands.ignores(&unhealthy_node(node, String::new())));
    if !verification.is_restored {
        let known: Vec<_> =
            chosen.iter().copied().filter(|node| measured.contains_key(*node)).collect();
        chosen = reach::sample(if known.is_empty() { &chosen } else { &known });
    }

    let results = chosen.iter().map(|node| ((*node).to_owned(), Results::new())).collect();
    let mut exercise = Exercise { verification, judge: Judge::new(measured), results };
    let limit = LIMIT.min(verification.options.timeout);
    let mut nodes: Vec<_> = exercise.results.keys().cloned().collect();
    if verification.is_restored {
        nodes = exercise.repeat(nodes, limit.min(BEFORE_RESTART)).await?;
        let lacks_network = |node: &&String| {
            exercise.failures(node).iter().any(|(target, _)| **target != Target::Kubelet)
        };
        stale_state::restart_plugin(
            verification,
            &nodes.iter().filter(lacks_network).cloned().collect::<Vec<_>>(),
        )
        .await?;
    }

    let failed = exercise.repeat(nodes, limit).await?;
    let describe = |node: &String| {
        let failures = exercise.failures(node).into_iter();
        let reasons: Vec<_> =
            failures.map(|(target, error)| format!("{target} ({error})")).collect();
        unhealthy_node(node, reasons.join(", "))
    };
    Ok(failed.iter().map(describe).collect())
}

impl Exercise<'_> {
    fn failures(&self, node: &str) -> Vec<(&Target, &str)> {
        self.results.get(node).map(|results| self.judge.failures(node, results)).unwrap_or_default()
    }

    /// Tries these nodes until each has passed all its targets in one round, or the time is up. Returns those that have not.
    async fn repeat(
        &mut self,
        mut nodes: Vec<String>,
        limit: Duration,
    ) -> Result<Vec<String>, ApiError> {
        let Verification { session, api, progress, .. } = self.verification;
        let poll = Poll::new(limit, PAUSE);
        while !nodes.is_empty() {
            let addresses = Addresses::read(api, Some(&self.judge.possible)).await?;
            let tries = nodes.iter().map(|node| reach::exercise(session, api, node, &addresses));
            for (node, results) in nodes.iter().zip(on_hosts(tries.collect()).await) {
                match results {
                    Ok(results) => {
                        self.judge.observe(&results);
                        self.results.insert(node.clone(), results);
                    }
                    // A failure that was seen before stands.
                    Err(reason) if self.failures(node).is_empty() => {
                        self.verification
                            .warn(format!("the network of node {node} is not verified: {reason}"));
                    }
                    Err(_) => {}
                }
            }

            // A success on one node can make the earlier failure of another count.
            nodes = self
                .results
                .keys()
                .filter(|node| !self.failures(node).is_empty())
                .cloned()
                .collect();
            if nodes.is_empty() || poll.has_expired() {
                break;
            }
            progress(format!("waiting for the network and the kubelet of {}", few(&nodes)));
            poll.pause().await;
        }
        Ok(nodes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kup_node::node_probe::Streak;

    /// Returns the nodes that fail, given their successful lookups of ten and the nodes that were measured with their results.
    fn failing(successes: [usize; 2], measured: &[(&str, bool)]) -> Vec<&'static str> {
        let worked = |(node, worked): &(&str, bool)| {
            ((*node).to_owned(), BTreeSet::from_iter(worked.then_some(Target::Lookup)))
        };
        let mut judge = Judge::new(measured.iter().map(worked).collect());
        let results = successes.map(|successes| {
            let error = (successes < 10).then(|| "no answer".to_owned());
            Results::from([(Target::Lookup, Streak { successes, error })])
        });

        results.iter().for_each(|results| judge.observe(results));
        let nodes = ["w1", "w2"].into_iter().zip(&results);
        nodes
            .filter(|(node, results)| !judge.failures(node, results).is_empty())
            .map(|(node, _)| node)
            .collect()
    }

    #[test]
    fn only_what_worked_before_is_demanded() {
        assert_eq!(failing([0, 0], &[("w1", true), ("w2", false)]), ["w1"]);
        assert_eq!(failing([10, 0], &[("w1", true), ("w2", false)]), [""; 0]);
    }

    #[test]
    fn without_a_measurement_any_success_is_demanded_of_all() {
        assert_eq!(failing([10, 0], &[]), ["w2"]);
        assert_eq!(failing([2, 0], &[]), ["w1", "w2"], "all nodes have stale addresses");
        assert_eq!(failing([0, 0], &[]), [""; 0], "hosts cannot reach Services");
    }
}
