//! Refused evictions of a drain, and how long each budget has blocked them.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::ApiError;

/// Refused evictions of one drain, shared by its concurrent requests. A budget is identified by any
/// string that is unique to it.
#[derive(Default)]
pub(super) struct Refusals(Mutex<State>);

#[derive(Default)]
struct State {
    /// Last error of each pod.
    last: HashMap<String, ApiError>,
    /// Time since which each budget has refused all evictions.
    since: HashMap<String, Instant>,
    /// Time for which each budget has refused evictions until it allowed one.
    waited: BTreeMap<String, Duration>,
    /// The pod of each budget that was deleted by force and still exists.
    forced: HashMap<String, String>,
}

impl Refusals {
    /// Records the reason why a pod was not evicted.
    pub(super) fn record(&self, pod: &str, error: &ApiError) {
        self.state().last.insert(pod.to_owned(), error.clone());
    }

    /// Returns the reason of the last refused eviction of a pod.
    pub(super) fn last(&self, pod: &str) -> Option<ApiError> {
        self.state().last.get(pod).cloned()
    }

    /// Returns how much of `patience` remains for a budget that has just refused an eviction.
    pub(super) fn remaining_wait(&self, budget: &str, patience: Duration) -> Duration {
        let mut state = self.state();
        let since = state.since.entry(budget.to_owned()).or_insert_with(Instant::now);
        patience.saturating_sub(since.elapsed())
    }

    /// Restarts the clock of a budget after it has allowed an eviction.
    pub(super) fn record_grant(&self, budget: &str) {
        let mut state = self.state();
        if let Some(since) = state.since.remove(budget) {
            *state.waited.entry(budget.to_owned()).or_default() += since.elapsed();
        }
    }

    /// Returns how many seconds the drain has waited for each budget.
    pub(super) fn waited(&self) -> BTreeMap<String, u64> {
        let state = self.state();
        state.waited.iter().map(|(budget, time)| (budget.clone(), time.as_secs())).collect()
    }

    /// Returns true if the pod can be deleted by force. Only one pod per budget is deleted at a
    /// time, so that a workload never loses all its pods at once.
    pub(super) fn can_force(&self, budget: &str, pod: &str) -> bool {
        let mut state = self.state();
        state.forced.entry(budget.to_owned()).or_insert_with(|| pod.to_owned()) == pod
    }

    /// Records that a pod no longer exists.
    pub(super) fn record_removal(&self, pod: &str) {
        self.state().forced.retain(|_, forced| forced != pod);
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn budget_clock_restarts_when_eviction_is_granted() {
        let refusals = Refusals::default();
        let patience = Duration::from_millis(40);
        std::thread::sleep(patience);
        assert!(
            !refusals.remaining_wait("a", patience).is_zero(),
            "the clock starts with the first refusal"
        );
        std::thread::sleep(patience);
        assert!(refusals.remaining_wait("a", patience).is_zero());
        assert!(!refusals.remaining_wait("b", patience).is_zero(), "each budget has its own clock");
        refusals.record_grant("a");
        assert!(!refusals.remaining_wait("a", patience).is_zero());
        assert_eq!(refusals.waited().into_keys().collect::<Vec<_>>(), ["a"]);
    }

    #[test]
    fn only_one_pod_per_budget_is_forced_at_a_time() {
        let refusals = Refusals::default();
        assert!(refusals.can_force("a", "p1"));
        assert!(!refusals.can_force("a", "p2"));
        assert!(refusals.can_force("b", "p3"));
        refusals.record_removal("p1");
        assert!(refusals.can_force("a", "p2"));
    }
}
