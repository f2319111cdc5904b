//! Waits until the objects that a run demands work again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Comparison, Demands, Survey, Unhealthy, describe, startup};
use crate::patience::Patience;
use crate::poll::Poll;
use crate::{Api, ApiError, pod};

/// Longest interval between two looks.
const PAUSE: Duration = Duration::from_secs(3);
/// Time for objects that an earlier run has waited for already.
const SECOND_CHANCE: Duration = Duration::from_secs(10);
/// Time in which a container that does not crash again has stayed up for long enough.
pub const PROBATION: Duration =
    pod::PROBATION.unsigned_abs().saturating_add(Duration::from_secs(10));

#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    pub timeout: Duration,
    /// Whether `timeout` counts from the last progress.
    pub extends: bool,
    /// Whether a DaemonSet passes as soon as its rollout has reached another node.
    pub accepts_rollouts: bool,
    /// Whether the objects that broke before this run have to work too.
    pub awaits_earlier: bool,
}

/// Returns the last look at the cluster, and the objects that have not recovered.
pub async fn wait(
    api: &Api,
    demands: &Demands,
    options: Options,
    progress: impl Fn(String),
) -> Result<(Survey, Comparison), ApiError> {
    let mut patience = Patience::new(options.timeout, options.extends);
    let mut rollouts = Rollouts::default();
    let poll = Poll::unlimited(PAUSE).with_backoff();
    loop {
        let survey = demands.survey(api).await?;
        let mut comparison = demands.compare(&survey);

        // With many nodes, a rollout takes hours.
        if rollouts.advance(comparison.broken.iter().chain(&comparison.still_broken)) {
            patience = Patience::new(options.timeout, options.extends);
        }
        if options.accepts_rollouts {
            comparison.broken.retain(|one| !rollouts.is_advancing(one));
            comparison.still_broken.retain(|one| !rollouts.is_advancing(one));
        }

        let earlier = comparison.still_broken.iter().filter(|_| options.awaits_earlier);
        let awaited: Vec<_> = comparison.broken.iter().chain(earlier).cloned().collect();
        patience.observe(awaited.iter().map(Unhealthy::state));
        let startup = startup(api, &awaited).await?;
        if startup.is_some() {
            patience.prolong();
        }

        let has_had_time = |one: &Unhealthy| {
            let is_known =
                demands.stored.as_ref().is_some_and(|stored| stored.has_seen_broken(one));
            is_known && !rollouts.is_advancing(one) && poll.elapsed() >= SECOND_CHANCE
        };
        let is_hopeless =
            comparison.broken.is_empty() && startup.is_none() && awaited.iter().all(has_had_time);
        // A healthy container needs its whole probation, however short the time limit is. Without one, this is a single look.
        let is_on_probation = !options.timeout.is_zero()
            && awaited.iter().all(|one| one.is_on_probation)
            && poll.elapsed() < PROBATION;
        if awaited.is_empty() || (is_hopeless || patience.has_expired()) && !is_on_probation {
            return Ok((survey, comparison));
        }

        let cause = startup.map(|startup| format!("; {startup}")).unwrap_or_default();
        progress(format!("waiting for {}{cause}", describe(&awaited)));
        poll.pause_before(if is_on_probation { poll.end() } else { patience.deadline() }).await;
    }
}

/// DaemonSets that are being rolled out.
#[derive(Default)]
struct Rollouts {
    /// Number of nodes that have the change, by object.
    nodes: BTreeMap<String, i64>,
    /// Objects for which this number has grown.
    advancing: BTreeSet<String>,
}

impl Rollouts {
    /// Returns whether a change has arrived on more nodes than the last time.
    fn advance<'a>(&mut self, broken: impl IntoIterator<Item = &'a Unhealthy>) -> bool {
        let mut has_advanced = false;
        for one in broken {
            let Some(now) = one.rolled_out else { continue };
            let before = self.nodes.insert(one.object.clone(), now);
            if before.is_some_and(|before| now > before) {
                self.advancing.insert(one.object.clone());
                has_advanced = true;
            }
        }
        has_advanced
    }

    fn is_advancing(&self, one: &Unhealthy) -> bool {
        one.rolled_out.is_some() && self.advancing.contains(&one.object)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rollout_advances_when_another_node_has_the_change() {
        let mut rollouts = Rollouts::default();
        let mut seen = |rolled_out: Option<i64>| {
            let object = "kube-system/daemonsets.apps/kube-proxy".to_owned();
            let mut broken = [Unhealthy::new(object, String::new())];
            broken[0].rolled_out = rolled_out;
            (rollouts.advance(&broken), rollouts.is_advancing(&broken[0]))
        };
        assert_eq!(seen(Some(0)), (false, false));
        // The first new pod is not ready.
        assert_eq!(seen(Some(0)), (false, false));
        assert_eq!(seen(Some(1)), (true, true));
        assert_eq!(seen(Some(1)), (false, true));
        // All nodes have it, but a pod is not ready.
        assert_eq!(seen(None), (false, false));
    }
}
