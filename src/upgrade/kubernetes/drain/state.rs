//! The pods that a drain has not removed yet, and whether it makes progress with them.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Instant;

use jiff::Timestamp;

use super::budget::{Budget, Budgets};
use super::eviction::{Cover, EvictionContext};
use super::order::Queue;
use super::precedence::Place;
use super::status::{blocked_reason, overdue};
use super::tracker::Tracker;
use super::{DrainResult, PodStatus, successor};
use crate::Pod;
use crate::patience::Patience;

/// State of a drain. Pods are given by namespace and name.
pub(super) struct State<'a> {
    context: &'a EvictionContext<'a>,
    pods: &'a [Pod],
    pub budgets: Budgets,
    pub remaining: Tracker<'a, Pod>,
    pub queue: Queue<'a>,
    pub left: BTreeMap<String, PodStatus>,
    /// Pods whose eviction was granted, each with the time.
    pub sent: HashMap<String, Timestamp>,
    pub forced: Vec<String>,
    places: HashMap<String, Arc<Place<'a>>>,
    /// Times since which evictions are refused, and no other pod has ended.
    refused: HashMap<String, Instant>,
}

impl<'a> State<'a> {
    pub(super) fn new(
        context: &'a EvictionContext<'a>,
        pods: &'a [Pod],
        budgets: Vec<Budget>,
        remaining: Tracker<'a, Pod>,
    ) -> Self {
        let left = pods.iter().map(|pod| (pod.name(), unblocked(pod.is_ending()))).collect();
        let queue = Queue::new(pods, &context.options.order);
        let (sent, forced, places, refused, startups) = Default::default();
        let budgets = Budgets { all: budgets, startups };
        Self { context, pods, budgets, remaining, queue, left, sent, forced, places, refused }
    }

    /// Gives a pod whose eviction begins its place among those of the batch.
    pub(super) fn enter(&mut self, pod: &Pod) -> Arc<Place<'a>> {
        let place = Arc::new(self.context.options.handover.turns.precedence.enter());
        if self.left.contains_key(&pod.name()) {
            self.places.insert(pod.name(), place.clone());
        }
        place
    }

    /// Lets other evictions overtake those that make no progress. They may be what these wait for, as a storage system waits for
    /// the users of its volumes.
    pub(super) fn pass_stalled(&mut self) {
        for pod in self.pods {
            let name = pod.name();
            let budget = self.budgets.all.iter().find(|budget| budget.covers(pod));
            let may_recover = budget
                .is_some_and(|budget| budget.desired_healthy < budget.expected_pods)
                && !Cover::new(&self.budgets.all, self.context.options, pod).is_protected;
            let limit = match self.left.get(&name) {
                Some(PodStatus::Blocked(_)) if self.budgets.startup(pod).is_some() => None,
                Some(PodStatus::Blocked(_)) if may_recover => {
                    Some(self.context.options.handover.timeout)
                }
                Some(PodStatus::Blocked(_) | PodStatus::Stuck(_) | PodStatus::Unconfirmed(_)) => {
                    Some(successor::doubt(false))
                }
                _ => None,
            };

            let Some(limit) = limit else {
                self.refused.remove(&name);
                continue;
            };
            if self.refused.entry(name.clone()).or_insert_with(Instant::now).elapsed() >= limit
                && let Some(place) = self.places.remove(&name)
            {
                place.leave();
            }
        }
    }

    /// Returns the pods whose eviction has not been granted.
    pub(super) fn unsent(&self) -> Vec<&'a Pod> {
        self.pods.iter().filter(|pod| !self.sent.contains_key(&pod.name())).collect()
    }

    /// Removes the pods that have ended; returns whether there were any.
    pub(super) fn remove_ended(&mut self) -> bool {
        let before = self.left.len();
        let is_done = |pod: &&Pod| match self.remaining.get(pod) {
            Some(now) => now.is_finished() && self.context.options.order.waits_for(pod),
            None => true,
        };
        for name in self.pods.iter().filter(is_done).map(Pod::name) {
            self.left.remove(&name);
            if let Some(place) = self.places.remove(&name) {
                place.leave();
                self.refused.clear();
            }
            self.context.refusals.record_removal(&name);
        }
        self.left.len() != before
    }

    /// Sets the reason for each pod that remains, with newer budgets if there are any.
    pub(super) fn explain(&mut self, budgets: Option<Budgets>) {
        if let Some(budgets) = budgets {
            self.budgets = budgets;
        }
        let notes = self.context.handovers.notes();
        for pod in self.pods {
            let name = pod.name();
            let Some(status) = self.left.get_mut(&name) else { continue };
            let found = match notes.waiting.get(&name) {
                Some(status) => Some(status.clone()),
                None if self.sent.contains_key(&name) => {
                    let evicted = self.sent.get(&name).copied().filter(|_| !pod.is_ending());
                    self.remaining.get(pod).and_then(|pod| overdue(pod, evicted, Timestamp::now()))
                }
                None => blocked_reason(pod, &self.budgets.all, self.context.refusals.last(&name)),
            };
            let is_ending = self.sent.contains_key(&name)
                || self.remaining.get(pod).is_some_and(Pod::is_ending);
            *status = found.unwrap_or_else(|| unblocked(is_ending));
            if let PodStatus::Blocked(reason) = status
                && let Some(startup) = self.budgets.startup(pod)
            {
                *reason += &format!(": {startup}");
            }
        }
        self.queue.explain(&mut self.left);
    }

    /// Records progress: a pod is within its grace period or waits for another, or a budget has more healthy pods.
    pub(super) fn record_progress(&self, patience: &mut Patience) {
        let mut is_slow = false;
        for pod in self.pods {
            match self.left.get(&pod.name()) {
                Some(PodStatus::Needed(_)) => patience.advance(),
                // The pods before it may be on another node.
                Some(PodStatus::Deferred) => patience.prolong(),
                Some(PodStatus::OneOff) => {
                    is_slow |= pod.will_finish();
                }
                Some(PodStatus::LastAttempt) => is_slow |= !self.context.options.is_rollback,
                Some(PodStatus::Terminating)
                    if self.remaining.get(pod).is_some_and(Pod::is_ending) =>
                {
                    patience.advance();
                }
                Some(PodStatus::Blocked(_) | PodStatus::Stuck(_)) => {
                    is_slow |=
                        Cover::new(&self.budgets.all, self.context.options, pod).is_protected;
                    let budgets = self.budgets.all.iter().filter(|budget| budget.covers(pod));
                    patience.observe(budgets.map(Budget::describe));
                }
                _ => {}
            }
        }
        if !self.budgets.startups.is_empty() {
            patience.prolong();
        }
        patience.set_slow(is_slow);
    }

    pub(super) fn result(&self) -> DrainResult {
        let notes = self.context.handovers.notes();
        let evicted = self.pods.iter().filter(|pod| !self.context.options.order.waits_for(pod));
        let is_awaited = |pod: &&Pod| self.left.get(&pod.name()) == Some(&PodStatus::LastAttempt);
        DrainResult {
            jobs: self.pods.iter().filter(is_awaited).filter_map(Pod::workload).collect(),
            evicted: evicted.map(Pod::name).filter(|name| !self.left.contains_key(name)).collect(),
            left: self.left.clone(),
            forced: self.forced.clone(),
            replaced: notes.replaced.clone(),
            unreplaced: notes.unreplaced.clone(),
            minorities: notes.minorities.clone(),
            lost: notes.lost.clone(),
            ..DrainResult::default()
        }
    }
}

fn unblocked(is_ending: bool) -> PodStatus {
    if is_ending { PodStatus::Terminating } else { PodStatus::Due }
}
