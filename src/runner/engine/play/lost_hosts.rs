//! Hosts that plays have lost, and that later plays exclude.

use std::collections::{BTreeSet, HashMap, HashSet};

/// Reason why a host runs no more tasks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lost {
    Failed,
    Unreachable,
}

/// Hosts that run no more tasks.
#[derive(Debug, Default)]
pub(super) struct LostHosts {
    /// Hosts that failed or were unreachable in an earlier batch.
    lost: HashMap<String, Lost>,
    /// Hosts that are lost when the next batch begins.
    excluded: HashSet<String>,
}

impl LostHosts {
    /// Adds the hosts that a batch has lost, and those that are lost when the next one begins.
    pub(super) fn add(
        &mut self,
        lost: impl Iterator<Item = (String, Lost)>,
        excluded: impl Iterator<Item = String>,
    ) {
        self.lost.extend(lost);
        self.excluded.extend(excluded);
    }

    /// Marks excluded hosts as lost, because another batch begins.
    pub(super) fn apply_exclusions(&mut self) {
        for host in self.excluded.drain() {
            self.lost.entry(host).or_insert(Lost::Failed);
        }
    }

    /// Makes hosts available again (`meta: clear_host_errors`).
    pub(super) fn clear(&mut self, hosts: &[String]) {
        self.lost.retain(|host, _| !hosts.contains(host));
        self.excluded.retain(|host| !hosts.contains(host));
    }

    pub(super) fn contains(&self, host: &str) -> bool {
        self.lost.contains_key(host)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.lost.is_empty()
    }

    pub(super) fn has_unreachable(&self) -> bool {
        self.lost.values().any(|lost| *lost == Lost::Unreachable)
    }

    /// Returns the names, sorted.
    pub(super) fn names(&self) -> BTreeSet<String> {
        self.lost.keys().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn excluded_host_is_lost_in_the_next_batch() {
        let mut hosts = LostHosts::default();
        let lost = [("a".to_owned(), Lost::Unreachable)];
        hosts.add(lost.into_iter(), ["a", "b"].map(str::to_owned).into_iter());
        assert!(!hosts.contains("b"));
        hosts.apply_exclusions();
        assert!(hosts.contains("b") && hosts.has_unreachable());
        hosts.clear(&["a".to_owned()]);
        assert_eq!(hosts.names(), BTreeSet::from(["b".to_owned()]));
        assert!(!hosts.has_unreachable());
    }
}
