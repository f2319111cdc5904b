//! Hosts that plays have lost, and that later plays exclude.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use crate::vars::HostList;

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
    lost: Arc<HashMap<String, Lost>>,
    /// Hosts that are lost when the next batch begins.
    excluded: HashSet<String>,
    /// Argument and result of the last call of [`Self::remaining`], unless `lost` has changed since.
    remaining: Option<(HostList, HostList)>,
}

impl LostHosts {
    /// Adds the hosts that a batch has lost, and those that are lost when the next one begins.
    pub(super) fn add(
        &mut self,
        lost: impl Iterator<Item = (String, Lost)>,
        excluded: impl Iterator<Item = String>,
    ) {
        for (host, reason) in lost {
            self.lost_mut().insert(host, reason);
        }
        self.excluded.extend(excluded);
    }

    /// Marks excluded hosts as lost, because another batch begins.
    pub(super) fn apply_exclusions(&mut self) {
        for host in std::mem::take(&mut self.excluded) {
            self.lost_mut().entry(host).or_insert(Lost::Failed);
        }
    }

    /// Makes hosts available again (`meta: clear_host_errors`).
    pub(super) fn clear(&mut self, hosts: &[String]) {
        self.lost_mut().retain(|host, _| !hosts.contains(host));
        self.excluded.retain(|host| !hosts.contains(host));
    }

    fn lost_mut(&mut self) -> &mut HashMap<String, Lost> {
        self.remaining = None;
        Arc::make_mut(&mut self.lost)
    }

    /// Returns a play's hosts without the lost ones. Its batches share the result until another host is lost.
    pub(super) fn remaining(&mut self, hosts: &HostList) -> HostList {
        if let Some((_, known)) = self.remaining.as_ref().filter(|(all, _)| all.is_same(hosts)) {
            return known.clone();
        }
        let lost = self.lost.clone();
        let remaining = hosts.filtered(move |host| !lost.contains_key(host));
        self.remaining = Some((hosts.clone(), remaining.clone()));
        remaining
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
    fn remaining_hosts_are_shared_until_one_is_lost() {
        let mut hosts = LostHosts::default();
        let all = HostList::new(&["a", "b"].map(str::to_owned));
        let before = hosts.remaining(&all);
        hosts.add([].into_iter(), [].into_iter());
        assert!(hosts.remaining(&all).is_same(&before));

        hosts.add([("a".to_owned(), Lost::Failed)].into_iter(), [].into_iter());
        assert_eq!(hosts.remaining(&all).to_vec(), ["b"]);
        assert_eq!(before.to_vec(), ["a", "b"]);
    }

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
