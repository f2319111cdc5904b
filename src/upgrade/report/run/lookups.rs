//! Lookups in the report of a run: what a client in the cluster has seen.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::report::duration;

/// Seconds between two failures up to which they belong to one period.
const GAP: f64 = 10.0;

/// The lookups that hosts have made during a run, by node. A host that cannot reach the cluster's DNS has no entry.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Lookups(BTreeMap<String, OfNode>);

#[derive(Debug, Default, Serialize)]
struct OfNode {
    succeeded: usize,
    /// Time of each failure, in seconds since the start of the run.
    failures: Vec<f64>,
}

impl Lookups {
    pub(super) fn add(&mut self, node: &str, succeeded: usize, failure: Option<f64>) {
        let own = self.0.entry(node.to_owned()).or_default();
        own.succeeded += succeeded;
        own.failures.extend(failure);
    }

    /// Returns the sum, and then a line for each node with failures.
    pub(super) fn lines(&self) -> Vec<String> {
        if self.0.is_empty() {
            return vec!["not measured: the hosts cannot reach the cluster's DNS".to_owned()];
        }
        let failed: usize = self.0.values().map(|own| own.failures.len()).sum();
        let all = failed + self.0.values().map(|own| own.succeeded).sum::<usize>();
        let nodes: Vec<_> = self.0.keys().map(String::as_str).collect();

        let sum = format!("{failed} of {all} lookups failed, from {}", nodes.join(", "));
        let of_nodes =
            self.0.iter().filter(|(_, own)| !own.failures.is_empty()).map(|(node, own)| {
                let periods: Vec<_> =
                    own.failures.chunk_by(|a, b| b - a <= GAP).map(period).collect();
                format!("{node}: {}", periods.join("; "))
            });
        std::iter::once(sum).chain(of_nodes).collect()
    }
}

fn period(failures: &[f64]) -> String {
    match failures {
        [first, .., last] => {
            format!(
                "{} between {} and {} into the run",
                failures.len(),
                duration(*first),
                duration(*last)
            )
        }
        _ => format!("1 at {} into the run", duration(failures[0])),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_are_listed_by_node_and_period() {
        let mut lookups = Lookups::default();
        assert!(lookups.lines()[0].starts_with("not measured"));

        lookups.add("cp1", 30, None);
        assert_eq!(lookups.lines(), ["0 of 30 lookups failed, from cp1"]);

        [20.0, 22.0, 24.0, 50.0].into_iter().for_each(|time| lookups.add("w2", 4, Some(time)));
        let of_node = "w2: 3 between 20 s and 24 s into the run; 1 at 50 s into the run";
        assert_eq!(lookups.lines(), ["4 of 50 lookups failed, from cp1, w2", of_node]);
    }
}
