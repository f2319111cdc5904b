//! The record of the runs that have last changed a cluster. The API and each control plane node have a copy.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

/// The subject of all runs that are not repairs.
pub const CLUSTER: &str = "cluster";

/// The last change of each subject: [`CLUSTER`], or a kind of repair.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct LastChanges(BTreeMap<String, Change>);

/// A run that has changed the cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Change {
    /// ID of the run.
    pub run: String,
    /// `user@machine`
    pub operator: String,
    /// Name of its playbook, without the extension; empty for a playbook of the user.
    pub procedure: String,
    /// Time of its first change, or of its end.
    pub at: Timestamp,
}

impl LastChanges {
    /// Combines copies. Some are outdated, for example on a host that was off, or in a restored snapshot.
    pub fn merged(copies: impl IntoIterator<Item = Self>) -> Self {
        let mut changes: Vec<_> = copies.into_iter().flat_map(|copy| copy.0).collect();
        changes.sort_by_key(|(_, change)| change.at);
        Self(changes.into_iter().collect())
    }

    /// Adds a change. It is dated after all others, even if the clock of this machine is behind.
    pub fn add(&mut self, subject: &str, change: Change) {
        let latest = self.0.values().map(|other| other.at).max();
        let next = latest.and_then(|at| at.checked_add(SignedDuration::from_millis(1)).ok());
        let at = next.map_or(change.at, |next| next.max(change.at));
        self.0.insert(subject.to_owned(), Change { at, ..change });
    }

    /// Returns the change by another run that has outdated what a run has known since this time. A repair does that only to a
    /// run with the same subject.
    pub fn outdating(&self, run: &str, subject: &str, since: Timestamp) -> Option<&Change> {
        let own = self.0.values().filter(|change| change.run == run).map(|change| change.at);
        let since = own.max().unwrap_or(since);

        let relevant = [CLUSTER, subject].into_iter().filter_map(|subject| self.0.get(subject));
        relevant.filter(|change| change.at > since).max_by_key(|change| change.at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn time(second: i64) -> Timestamp {
        Timestamp::from_second(second).expect("a time")
    }

    /// Returns the record after these runs, each with its subject and the time of its clock.
    fn after(runs: &[(&str, &str, i64)]) -> LastChanges {
        let mut changes = LastChanges::default();
        for (run, subject, second) in runs {
            let (run, at) = ((*run).to_owned(), time(*second));
            let change = Change { run, operator: String::new(), procedure: String::new(), at };
            changes.add(subject, change);
        }
        changes
    }

    /// Returns the run that has outdated the run `own`, which began at second 100.
    fn culprit<'a>(changes: &'a LastChanges, subject: &str) -> Option<&'a str> {
        changes.outdating("own", subject, time(100)).map(|change| change.run.as_str())
    }

    #[test]
    fn only_later_changes_of_other_runs_count() {
        assert_eq!(culprit(&after(&[]), CLUSTER), None);
        assert_eq!(culprit(&after(&[("other", CLUSTER, 90)]), CLUSTER), None);
        assert_eq!(culprit(&after(&[("own", CLUSTER, 110)]), CLUSTER), None);
        assert_eq!(culprit(&after(&[("other", CLUSTER, 110)]), CLUSTER), Some("other"));
    }

    #[test]
    fn repair_counts_only_for_its_own_subject() {
        let repaired = after(&[("own", CLUSTER, 110), ("repair", "members", 120)]);
        assert_eq!(culprit(&repaired, CLUSTER), None);
        assert_eq!(culprit(&repaired, "certificates"), None);
        assert_eq!(culprit(&repaired, "members"), Some("repair"));

        let both = after(&[("other", CLUSTER, 110), ("repair", "members", 120)]);
        assert_eq!(culprit(&both, CLUSTER), Some("other"));
        assert_eq!(culprit(&both, "certificates"), Some("other"));
    }

    #[test]
    fn order_holds_when_clocks_differ() {
        let behind = after(&[("own", CLUSTER, 110), ("other", CLUSTER, 10)]);
        assert_eq!(culprit(&behind, CLUSTER), Some("other"));

        let ahead = after(&[("other", CLUSTER, 900), ("own", "members", 110)]);
        assert_eq!(culprit(&ahead, "members"), None);
    }

    #[test]
    fn outdated_copy_neither_hides_nor_invents_a_change() {
        let old = after(&[("earlier", CLUSTER, 90)]);
        for (run, expected) in [("own", None), ("other", Some("other"))] {
            let copies = [old.clone(), after(&[(run, CLUSTER, 110)]), old.clone()];
            assert_eq!(culprit(&LastChanges::merged(copies), CLUSTER), expected);
        }
    }
}
