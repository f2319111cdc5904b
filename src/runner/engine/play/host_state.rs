//! States of the hosts in a batch.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use super::lost_hosts::Lost;

/// State of a host while a play runs on its batch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum HostState {
    #[default]
    Active,
    /// Failed a task, and runs no others.
    Failed,
    /// Failed a task, and still runs an `always` section or forced handlers.
    Finishing,
    /// Unreachable. Ansible counts a host that had failed before as lost twice.
    Unreachable { failed: bool },
    /// Removed from the play by `meta: end_host` or `meta: clear_host_errors`.
    Ended { failed: bool },
}

impl HostState {
    pub(super) fn can_run_tasks(self) -> bool {
        matches!(self, Self::Active | Self::Finishing)
    }

    pub(super) fn has_failed(self) -> bool {
        match self {
            Self::Failed | Self::Finishing => true,
            Self::Unreachable { failed } | Self::Ended { failed } => failed,
            Self::Active => false,
        }
    }

    pub(super) fn is_unreachable(self) -> bool {
        matches!(self, Self::Unreachable { .. })
    }
}

/// States of hosts by name; a host without an entry is active. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(super) struct HostStates(Arc<HashMap<String, HostState>>);

impl HostStates {
    pub(super) fn get(&self, host: &str) -> HostState {
        self.0.get(host).copied().unwrap_or_default()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the states for a change, which earlier clones do not see.
    fn states_mut(&mut self) -> &mut HashMap<String, HostState> {
        Arc::make_mut(&mut self.0)
    }

    fn set(&mut self, host: &str, state: HostState) {
        self.states_mut().insert(host.to_owned(), state);
    }

    /// Marks a host as failed, also one that was finishing.
    pub(super) fn fail(&mut self, host: &str) {
        let state = match self.get(host) {
            HostState::Unreachable { .. } => HostState::Unreachable { failed: true },
            HostState::Ended { .. } => HostState::Ended { failed: true },
            HostState::Active | HostState::Failed | HostState::Finishing => HostState::Failed,
        };
        self.set(host, state);
    }

    pub(super) fn lose(&mut self, host: &str) {
        let failed = self.get(host).has_failed();
        self.set(host, HostState::Unreachable { failed });
    }

    pub(super) fn end(&mut self, host: &str) {
        let failed = self.get(host).has_failed();
        self.set(host, HostState::Ended { failed });
    }

    /// Removes a host that no longer exists from the play. An earlier failure on it does not count.
    pub(super) fn retire(&mut self, host: &str) {
        self.set(host, HostState::Ended { failed: false });
    }

    /// Clears the failure of a host for its `rescue` section; returns false if it had not failed.
    pub(super) fn rescue(&mut self, host: &str) -> bool {
        let state = self.get(host);
        if !state.has_failed() {
            return false;
        }
        let rescued = match state {
            HostState::Unreachable { .. } => HostState::Unreachable { failed: false },
            HostState::Ended { .. } => HostState::Ended { failed: false },
            _ => HostState::Active,
        };
        self.set(host, rescued);
        true
    }

    /// Like [`Self::rescue`], for a host that had failed before the block. It keeps that failure.
    pub(super) fn rescue_finishing(&mut self, host: &str) -> bool {
        let has_failed_again = self.get(host) == HostState::Failed;
        if has_failed_again {
            self.set(host, HostState::Finishing);
        }
        has_failed_again
    }

    /// Clears all failures. Hosts that are finishing continue with the play, other failed hosts
    /// leave it.
    pub(super) fn clear_errors(&mut self) {
        for state in self.states_mut().values_mut() {
            *state = match *state {
                HostState::Active | HostState::Finishing => HostState::Active,
                _ => HostState::Ended { failed: false },
            };
        }
    }

    /// Returns the names of the hosts in a matching state.
    fn names(&self, has: impl Fn(HostState) -> bool) -> HashSet<String> {
        let hosts = self.0.iter().filter(|(_, state)| has(**state));
        hosts.map(|(host, _)| host.clone()).collect()
    }

    pub(super) fn failed(&self) -> HashSet<String> {
        self.names(HostState::has_failed)
    }

    pub(super) fn finishing(&self) -> HashSet<String> {
        self.names(|state| state == HostState::Finishing)
    }

    /// Lets failed hosts run an `always` section or forced handlers.
    pub(super) fn start_finishing(&mut self, hosts: &[String]) {
        for host in hosts {
            if self.get(host) == HostState::Failed {
                self.set(host, HostState::Finishing);
            }
        }
    }

    /// Stops all hosts that are finishing, except these.
    pub(super) fn stop_finishing(&mut self, except: &HashSet<String>) {
        for (host, state) in self.states_mut() {
            if *state == HostState::Finishing && !except.contains(host) {
                *state = HostState::Failed;
            }
        }
    }

    /// Restores the previous set of finishing hosts: a host that failed again within a nested
    /// `always` section still runs the outer one.
    pub(super) fn restore_finishing(&mut self, before: &HashSet<String>) {
        for (host, state) in self.states_mut() {
            if matches!(state, HostState::Failed | HostState::Finishing) {
                *state = match before.contains(host) {
                    true => HostState::Finishing,
                    false => HostState::Failed,
                };
            }
        }
    }

    pub(super) fn count_unreachable(&self) -> usize {
        self.0.values().filter(|state| state.is_unreachable()).count()
    }

    /// Returns the hosts that later plays exclude, with the reason.
    pub(super) fn lost(&self) -> impl Iterator<Item = (String, Lost)> {
        let with = |has: fn(HostState) -> bool, lost: Lost| {
            let hosts = self.0.iter().filter(move |(_, state)| has(**state));
            hosts.map(move |(host, _)| (host.clone(), lost))
        };
        with(HostState::has_failed, Lost::Failed)
            .chain(with(HostState::is_unreachable, Lost::Unreachable))
    }

    /// Merges the states of hosts that ran the play independently.
    pub(super) fn merge(&mut self, others: Self) {
        let changed = Arc::unwrap_or_clone(others.0).into_iter();
        let changed = changed.filter(|(_, state)| *state != HostState::Active);
        self.states_mut().extend(changed.map(|(host, state)| match state {
            HostState::Finishing => (host, HostState::Failed),
            state => (host, state),
        }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_host_finishes_and_stays_failed() {
        let mut hosts = HostStates::default();
        let names = ["a".to_owned(), "b".to_owned()];
        hosts.fail("a");
        assert!(!hosts.get("a").can_run_tasks());
        let before = hosts.finishing();
        hosts.start_finishing(&names);
        assert_eq!(hosts.get("a"), HostState::Finishing);
        assert_eq!(hosts.get("b"), HostState::Active);
        hosts.stop_finishing(&before);
        assert_eq!(hosts.get("a"), HostState::Failed);
    }

    #[test]
    fn host_lost_while_finishing_counts_as_both() {
        let mut hosts = HostStates::default();
        hosts.fail("a");
        hosts.start_finishing(&["a".to_owned()]);
        hosts.lose("a");
        let mut lost: Vec<_> = hosts.lost().collect();
        lost.sort_by_key(|(_, lost)| *lost == Lost::Unreachable);
        assert_eq!(lost, [("a".to_owned(), Lost::Failed), ("a".to_owned(), Lost::Unreachable)]);
    }

    #[test]
    fn clearing_errors_ends_hosts_that_had_failed() {
        let mut hosts = HostStates::default();
        hosts.fail("failed");
        hosts.lose("lost");
        hosts.fail("finishing");
        hosts.start_finishing(&["finishing".to_owned()]);
        hosts.clear_errors();
        for host in ["failed", "lost"] {
            assert!(matches!(hosts.get(host), HostState::Ended { .. }), "{host}");
        }
        assert_eq!(hosts.get("finishing"), HostState::Active);
        assert_eq!(hosts.lost().count(), 0);
    }
}
