//! The nodes that have left or joined the cluster during a run.

use std::collections::BTreeMap;

use super::{NextStep, RunReport};
use crate::upgrade::lists::few;

impl RunReport {
    /// Removes the workers that have left from the work that remains.
    pub(super) fn forget_departed(&mut self) {
        for departure in &self.departures {
            let is_other = |name: &String| ![&departure.host, &departure.node].contains(&name);
            self.facts.planned.retain(is_other);
            self.facts.coverage.workers.retain(is_other);
            self.left.retain(is_other);
            self.facts.absent.retain(is_other);
            self.facts.missed.retain(is_other);
        }
    }

    pub(super) fn has_departed(&self, node: &str) -> bool {
        self.departures.iter().any(|departure| departure.node == node)
    }

    /// Returns the nodes that lack the run's last version, because the inventory lacks them.
    pub(super) fn unlisted_nodes(&self) -> &[String] {
        match &self.unlisted {
            Some(unlisted)
                if self.to.as_ref() == Some(&unlisted.version) && self.rolled_back.is_none() =>
            {
                &unlisted.nodes
            }
            _ => &[],
        }
    }

    /// Describes these nodes, each line with a label.
    pub(super) fn membership_lines(&self) -> Vec<(&'static str, String)> {
        let (drained, others): (Vec<_>, Vec<_>) =
            self.departures.iter().partition(|departure| departure.was_drained);
        let mut lines: Vec<_> =
            drained.iter().map(|departure| ("gone", departure.describe())).collect();
        if !others.is_empty() {
            let hosts = few(others.iter().map(|departure| &departure.host));
            lines.push(("gone", format!("{hosts}: no longer in the cluster, and left out")));
        }

        let unlisted = self.unlisted.as_ref().filter(|_| !self.unlisted_nodes().is_empty());
        lines.extend(unlisted.map(|unlisted| ("unlisted", unlisted.describe())));

        let mut by_version = BTreeMap::<_, Vec<_>>::new();
        for (node, version) in self.outcome.iter().flat_map(|result| &result.joined) {
            by_version.entry(version).or_default().push(node);
        }
        lines.extend(by_version.into_iter().map(|(version, nodes)| {
            let version = version
                .map_or_else(|| "an unknown version".to_owned(), |version| version.to_string());
            ("joined", format!("{} with {version}; not changed by this run", few(nodes)))
        }));
        lines
    }

    /// Returns the command for the nodes that have joined with an older version than that of the upgrade.
    pub(super) fn step_for_joined(&self) -> Option<NextStep> {
        let result = self.outcome.as_ref().filter(|result| result.work.is_upgrade())?;
        let wanted = result.wanted?;
        let older: Vec<_> = result
            .joined
            .iter()
            .filter(|(_, version)| **version < Some(wanted))
            .map(|(node, _)| node)
            .collect();

        let effect = format!("upgrades {}, which the inventory has to list", few(&older));
        (!older.is_empty()).then(|| {
            self.step(&format!("upgrade --to {wanted}{}", self.invocation.part_options), &effect)
        })
    }
}
