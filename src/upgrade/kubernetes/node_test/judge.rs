//! The choice of the nodes whose network is checked, and the rule for the failures that count.

use std::collections::BTreeSet;

use super::{Check, Verdict, Verdicts};
use crate::health::Reach;

/// Returns all of few nodes, or else this many at even distances, from the first to the last.
pub fn sample<T: Copy>(nodes: &[T], size: usize) -> Vec<T> {
    let size = size.min(nodes.len());
    let position = |index| index * (nodes.len() - 1) / (size - 1).max(1);
    (0..size).map(|index| nodes[position(index)]).collect()
}

/// Demands of a node what it has passed before. Without such a measurement, it demands what any node passes: a fault of all nodes
/// can be a policy, or an old one of the cluster.
#[derive(Default)]
pub struct Judge {
    measured: Reach,
    possible: BTreeSet<Check>,
}

impl Judge {
    pub fn new(measured: Reach) -> Self {
        Self { possible: measured.values().flatten().cloned().collect(), measured }
    }

    /// Returns the checks that have worked at least once, on any node.
    pub fn possible(&self) -> &BTreeSet<Check> {
        &self.possible
    }

    pub fn observe(&mut self, verdicts: &Verdicts) {
        let has_worked =
            |verdict: &Verdict| matches!(verdict, Verdict::Works | Verdict::Unsteady(_));
        let worked = verdicts.0.iter().filter(|(_, verdict)| has_worked(verdict));
        self.possible.extend(worked.map(|(check, _)| check.clone()));
    }

    /// Returns the failures of a node that count, each with the reason.
    pub fn failures<'a>(&self, node: &str, verdicts: &'a Verdicts) -> Vec<(&'a Check, &'a str)> {
        let demanded = self.measured.get(node).unwrap_or(&self.possible);
        verdicts.failed().filter(|(check, _)| demanded.contains(check)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the nodes that fail, given their successful lookups of ten and the nodes that were measured with their results.
    fn failing(successes: [usize; 2], measured: &[(&str, bool)]) -> Vec<&'static str> {
        let worked = |(node, worked): &(&str, bool)| {
            ((*node).to_owned(), BTreeSet::from_iter(worked.then_some(Check::Lookup)))
        };
        let mut judge = Judge::new(measured.iter().map(worked).collect());
        let results = successes.map(|successes| {
            let verdict = match successes {
                0 => Verdict::Fails("no answer".to_owned()),
                10 => Verdict::Works,
                _ => Verdict::Unsteady("no answer".to_owned()),
            };
            Verdicts([(Check::Lookup, verdict)].into())
        });

        results.iter().for_each(|results| judge.observe(results));
        let nodes = ["w1", "w2"].into_iter().zip(&results);
        nodes
            .filter(|(node, results)| !judge.failures(node, results).is_empty())
            .map(|(node, _)| node)
            .collect()
    }

    #[test]
    fn only_what_worked_before_is_demanded() {
        assert_eq!(failing([0, 0], &[("w1", true), ("w2", false)]), ["w1"]);
        assert_eq!(failing([10, 0], &[("w1", true), ("w2", false)]), [""; 0]);
    }

    #[test]
    fn without_a_measurement_any_success_is_demanded_of_all() {
        assert_eq!(failing([10, 0], &[]), ["w2"]);
        assert_eq!(failing([2, 0], &[]), ["w1", "w2"], "all nodes have stale addresses");
        assert_eq!(failing([0, 0], &[]), [""; 0], "hosts cannot reach Services");
    }

    #[test]
    fn sample_has_both_ends_and_no_node_twice() {
        for count in 0..50 {
            let nodes: Vec<_> = (0..count).collect();
            for size in 1..25 {
                let chosen = sample(&nodes, size);

                assert_eq!(BTreeSet::from_iter(&chosen).len(), size.min(count));
                assert_eq!(chosen.first(), nodes.first());
                assert!(size == 1 || chosen.last() == nodes.last(), "{chosen:?} of {count}");
            }
        }
    }

    #[test]
    fn measurement_in_a_baseline_keeps_its_format() {
        let stored = r#"{"w1":["kubelet","lookup",{"service":"default/kubernetes"}]}"#;

        let reach: Reach = serde_json::from_str(stored).expect("a measurement");

        assert_eq!(serde_json::to_string(&reach).expect("JSON"), stored);
    }
}
