//! The pods that a drain has not removed yet, and whether it makes progress with them.

use std::collections::{BTreeMap, HashSet};

use serde_json::Value as Json;

use super::budget::Budget;
use super::eviction::{Cover, EvictionContext};
use super::order::{Queue, has_finished};
use super::status::{blocked_reason, overdue};
use super::tracker::Tracker;
use super::{DrainResult, PodStatus, pod};
use crate::patience::Patience;

/// State of a drain. Pods are given by namespace and name.
pub(super) struct State<'a> {
    context: &'a EvictionContext<'a>,
    pods: &'a [Json],
    pub budgets: Vec<Budget>,
    pub remaining: Tracker<'a>,
    pub queue: Queue<'a>,
    pub left: BTreeMap<String, PodStatus>,
    /// Pods whose eviction was granted.
    pub sent: HashSet<String>,
    pub forced: Vec<String>,
}

impl<'a> State<'a> {
    pub(super) fn new(
        context: &'a EvictionContext<'a>,
        pods: &'a [Json],
        budgets: Vec<Budget>,
        remaining: Tracker<'a>,
    ) -> Self {
        let left = pods.iter().map(|pod| (pod::name(pod), PodStatus::Terminating)).collect();
        let queue = Queue::new(pods, &context.options.order);
        let (sent, forced) = Default::default();
        Self { context, pods, budgets, remaining, queue, left, sent, forced }
    }

    /// Removes the pods that have ended; returns whether there were any.
    pub(super) fn remove_ended(&mut self) -> bool {
        let before = self.left.len();
        let is_done = |pod: &&Json| match self.remaining.get(pod) {
            Some(now) => has_finished(now) && self.context.options.order.waits_for(pod),
            None => true,
        };
        for name in self.pods.iter().filter(is_done).map(pod::name) {
            self.left.remove(&name);
            self.context.refusals.record_removal(&name);
        }
        self.left.len() != before
    }

    /// Sets the reason for each pod that remains, with newer budgets if there are any.
    pub(super) fn explain(&mut self, budgets: Option<Vec<Budget>>) {
        if let Some(budgets) = budgets {
            self.budgets = budgets;
        }
        let notes = self.context.handovers.notes();
        for pod in self.pods {
            let name = pod::name(pod);
            let Some(status) = self.left.get_mut(&name) else { continue };
            let found = match notes.waiting.get(&name) {
                Some(reason) => Some(PodStatus::Needed(reason.clone())),
                None if self.sent.contains(&name) => self.remaining.get(pod).and_then(overdue),
                None => blocked_reason(pod, &self.budgets, self.context.refusals.last(&name)),
            };
            *status = found.unwrap_or(PodStatus::Terminating);
        }
        self.queue.explain(&mut self.left);
    }

    /// Records progress: a pod is within its grace period or waits for another, or a budget has more healthy pods.
    pub(super) fn record_progress(&self, patience: &mut Patience) {
        let mut is_slow = false;
        for pod in self.pods {
            let is_ending = |now: &Json| now["metadata"].get("deletionTimestamp").is_some();
            match self.left.get(&pod::name(pod)) {
                Some(PodStatus::Needed(_)) => patience.advance(),
                Some(PodStatus::Terminating) if self.remaining.get(pod).is_some_and(is_ending) => {
                    patience.advance();
                }
                Some(PodStatus::Blocked(_) | PodStatus::Stuck(_)) => {
                    is_slow |= Cover::new(&self.budgets, self.context.options, pod).is_protected;
                    let budgets = self.budgets.iter().filter(|budget| budget.covers(pod));
                    patience.observe(budgets.map(Budget::describe));
                }
                _ => {}
            }
        }
        patience.set_slow(is_slow);
    }

    pub(super) fn result(&self) -> DrainResult {
        let notes = self.context.handovers.notes();
        let evicted = self.pods.iter().filter(|pod| !self.context.options.order.waits_for(pod));
        DrainResult {
            evicted: evicted.map(pod::name).filter(|name| !self.left.contains_key(name)).collect(),
            left: self.left.clone(),
            forced: self.forced.clone(),
            replaced: notes.replaced.clone(),
            unreplaced: notes.unreplaced.clone(),
            lost: notes.lost.clone(),
            ..DrainResult::default()
        }
    }
}
