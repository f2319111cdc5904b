//! Demands that lookups, connections and the kubelets work for each node, as far as they did before.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Verification, stale_state, unhealthy_node};
use crate::actions::call::on_hosts;
use crate::kubernetes::health::{Addresses, Unhealthy};
use crate::kubernetes::node_test::{Check, Judge, Verdicts, sample};
use crate::kubernetes::poll::Poll;
use crate::kubernetes::{ApiError, node};
use crate::upgrade::cluster::reach;
use crate::upgrade::lists::few;

/// Time for a node to pass. After a restore, it gets that again when its network plugin has been restarted.
const LIMIT: Duration = Duration::from_secs(60);
/// Time after a restore in which a node that has no stale state passes.
const BEFORE_RESTART: Duration = Duration::from_secs(20);
const PAUSE: Duration = Duration::from_secs(2);

struct Exercise<'a> {
    verification: &'a Verification<'a>,
    judge: Judge,
    /// The last results of the nodes, which are empty before their first try.
    results: BTreeMap<String, Verdicts>,
}

/// Returns the nodes that fail.
pub(super) async fn run(verification: &Verification<'_>) -> Result<Vec<Unhealthy>, ApiError> {
    let (nodes, measured) = (node::all(verification.api).await?, verification.demands.reach());
    let mut chosen = reach::candidates(verification.session, &nodes);
    chosen.retain(|node| !verification.demands.ignores(&unhealthy_node(node, String::new())));
    if !verification.is_restored {
        let known: Vec<_> =
            chosen.iter().copied().filter(|node| measured.contains_key(*node)).collect();
        chosen = sample(if known.is_empty() { &chosen } else { &known }, reach::SAMPLE);
    }

    let results = chosen.iter().map(|node| ((*node).to_owned(), Verdicts::default())).collect();
    let mut exercise = Exercise { verification, judge: Judge::new(measured), results };
    let limit = LIMIT.min(verification.options.timeout);
    let mut nodes: Vec<_> = exercise.results.keys().cloned().collect();
    if verification.is_restored {
        nodes = exercise.repeat(nodes, limit.min(BEFORE_RESTART)).await?;
        let lacks_network = |node: &&String| {
            exercise.failures(node).iter().any(|(check, _)| **check != Check::Kubelet)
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
            failures.map(|(check, error)| format!("{} ({error})", check.failure())).collect();
        unhealthy_node(node, reasons.join(", "))
    };
    Ok(failed.iter().map(describe).collect())
}

impl Exercise<'_> {
    fn failures(&self, node: &str) -> Vec<(&Check, &str)> {
        self.results.get(node).map(|results| self.judge.failures(node, results)).unwrap_or_default()
    }

    /// Tries these nodes until each has passed all its checks in one round, or the time is up. Returns those that have not.
    async fn repeat(
        &mut self,
        mut nodes: Vec<String>,
        limit: Duration,
    ) -> Result<Vec<String>, ApiError> {
        let Verification { session, api, progress, .. } = self.verification;
        let poll = Poll::new(limit, PAUSE);
        while !nodes.is_empty() {
            let addresses = Addresses::read(api, Some(self.judge.possible())).await?;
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
