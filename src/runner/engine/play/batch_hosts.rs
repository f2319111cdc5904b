//! Hosts of a batch, and those of them that still run tasks.

use std::collections::HashSet;
use std::sync::{Arc, OnceLock};

use super::host_state::{HostState, HostStates};
use super::lost_hosts::Lost;
use crate::vars::HostList;

/// Part of the run that a task has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Batch,
    /// No further batch runs either.
    Play,
    /// No further play runs either.
    Run,
}

pub(super) struct BatchHosts {
    /// All hosts of the batch, in order.
    pub names: Vec<String>,
    pub states: HostStates,
    /// Hosts whose failure the innermost block does not rescue.
    pub beyond_rescue: HashSet<String>,
    /// Number of tasks with `run_once` that have failed all hosts.
    pub run_once_failures: usize,
    /// Number of hosts that the batch would have if earlier plays had lost none.
    size: usize,
    /// Set when `meta: end_batch` or `end_play` ends the play for all hosts.
    end: Arc<OnceLock<End>>,
    /// `max_fail_percentage` was exceeded.
    too_many_failed: bool,
    /// Hosts that later plays exclude: those that failed and were not rescued, and those that
    /// failed because another host did, even if they were rescued.
    excluded: Arc<HashSet<String>>,
    /// Hosts whose only failures a `rescue` section is going to handle.
    awaiting_rescue: Arc<HashSet<String>>,
}

impl BatchHosts {
    pub(super) fn new(names: Vec<String>, size: usize) -> Self {
        Self {
            names,
            states: HostStates::default(),
            beyond_rescue: HashSet::new(),
            run_once_failures: 0,
            size,
            end: Arc::default(),
            too_many_failed: false,
            excluded: Arc::default(),
            awaiting_rescue: Arc::default(),
        }
    }

    /// Returns the hosts of a batch with only this host, which ends with this batch.
    pub(super) fn single(&self, host: &str) -> Self {
        Self { end: self.end.clone(), ..Self::new(vec![host.to_owned()], 1) }
    }

    /// Returns the hosts that still run tasks.
    pub(super) fn active(&self) -> Vec<String> {
        self.names.iter().filter(|host| self.is_active(host)).cloned().collect()
    }

    pub(super) fn is_active(&self, host: &str) -> bool {
        self.states.get(host).can_run_tasks() && self.end.get().is_none()
    }

    /// Returns the hosts of a list that `ansible_play_hosts` has now. As in Ansible, it keeps a host whose failure is
    /// going to be rescued, but not one that has failed because another host did.
    pub(super) fn in_play(&self, hosts: &HostList) -> HostList {
        if self.states.is_empty() {
            return hosts.clone();
        }
        let (states, excluded) = (self.states.clone(), self.excluded.clone());
        let awaiting_rescue = self.awaiting_rescue.clone();
        hosts.filtered(move |host| match states.get(host) {
            _ if excluded.contains(host) => false,
            HostState::Active => true,
            HostState::Failed | HostState::Finishing => awaiting_rescue.contains(host),
            HostState::Unreachable { .. } | HostState::Ended { .. } => false,
        })
    }

    /// Marks a host as failed in a task of its own.
    pub(super) fn fail(&mut self, host: &str, is_rescuable: bool) {
        if !is_rescuable {
            Arc::make_mut(&mut self.awaiting_rescue).remove(host);
        } else if self.states.get(host) == HostState::Active {
            Arc::make_mut(&mut self.awaiting_rescue).insert(host.to_owned());
        }
        self.states.fail(host);
    }

    /// Ends the play for all hosts. The first task that does so determines where it ends.
    pub(super) fn end(&self, end: End) {
        let _ = self.end.set(end);
    }

    pub(super) fn ended(&self) -> Option<End> {
        self.end.get().copied()
    }

    /// Excludes a host from later plays.
    pub(super) fn exclude(&mut self, host: &str) {
        Arc::make_mut(&mut self.excluded).insert(host.to_owned());
    }

    /// Fails these hosts because another one failed.
    pub(super) fn fail_all(&mut self, hosts: Vec<String>) {
        for host in &hosts {
            if self.is_active(host) {
                self.states.fail(host);
            }
        }
        Arc::make_mut(&mut self.excluded).extend(hosts);
    }

    /// Fails all hosts if more than this percentage of them is excluded. Returns true if it is.
    pub(super) fn apply_limit(&mut self, percentage: f64) -> bool {
        let exceeded = self.excluded.len() as f64 * 100.0 / self.size.max(1) as f64 > percentage;
        if exceeded {
            self.fail_all(self.active());
            self.too_many_failed = true;
        }
        exceeded
    }

    /// Returns true if more than this percentage of the hosts has failed or was unreachable.
    pub(super) fn has_lost_more_than(&self, percentage: f64) -> bool {
        let lost: HashSet<_> = self.lost().map(|(host, _)| host).chain(self.excluded()).collect();
        lost.len() as f64 * 100.0 / self.size.max(1) as f64 > percentage
    }

    /// Returns true if `max_fail_percentage` was exceeded.
    pub(super) fn has_too_many_failures(&self) -> bool {
        self.too_many_failed
    }

    pub(super) fn clear_errors(&mut self) {
        self.states.clear_errors();
        self.excluded = Arc::default();
    }

    /// Returns true if no host is left. Counts like Ansible: a host that was unreachable and also
    /// failed with the others counts twice.
    pub(super) fn has_lost_all(&self) -> bool {
        let failed = self.states.failed().union(&self.excluded).count();
        failed + self.states.count_unreachable() == self.size
    }

    /// Returns the hosts that have failed or were unreachable.
    pub(super) fn lost(&self) -> impl Iterator<Item = (String, Lost)> {
        self.states.lost()
    }

    /// Returns the hosts that later plays exclude although they have not failed in this one.
    pub(super) fn excluded(&self) -> impl Iterator<Item = String> {
        self.excluded.iter().filter(|host| !self.states.get(host).has_failed()).cloned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hosts(names: &[&str]) -> BatchHosts {
        BatchHosts::new(names.iter().map(|name| (*name).to_owned()).collect(), names.len())
    }

    #[test]
    fn all_hosts_fail_when_limit_is_exceeded() {
        let mut hosts = hosts(&["a", "b", "c"]);
        hosts.states.fail("a");
        hosts.exclude("a");
        assert!(!hosts.apply_limit(34.0));
        assert_eq!(hosts.active(), ["b", "c"]);
        assert!(hosts.apply_limit(33.0));
        assert!(hosts.active().is_empty() && hosts.has_lost_all() && hosts.has_too_many_failures());
    }

    #[test]
    fn list_of_hosts_in_play_ignores_later_changes() {
        let mut hosts = hosts(&["a", "b", "c"]);
        hosts.fail("a", false);
        let in_play = hosts.in_play(&HostList::new(&hosts.names));
        hosts.fail("b", false);
        assert_eq!(in_play.to_vec(), ["b", "c"]);
    }

    #[test]
    fn host_on_its_own_ends_with_the_batch() {
        let hosts = hosts(&["a", "b"]);
        let single = hosts.single("a");
        hosts.end(End::Play);
        hosts.end(End::Batch);
        assert!(!single.is_active("a"));
        assert_eq!(single.ended(), Some(End::Play));
    }

    #[test]
    fn rescued_host_is_excluded_from_later_plays() {
        let mut hosts = hosts(&["a", "b"]);
        hosts.fail_all(vec!["b".to_owned()]);
        assert!(hosts.states.rescue("b"));
        assert!(hosts.is_active("b"));
        assert_eq!(hosts.excluded().collect::<Vec<_>>(), ["b"]);
    }
}
