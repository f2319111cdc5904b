//! The tests of the nodes as a grid, in which a check that a node has not had is visible.

use indexmap::{IndexMap, IndexSet};
use serde::Serialize;

use super::impact::Tone;
use crate::kubernetes::node_test::{Check, Verdict};
use kup_host::lists::first_names;

/// Number of nodes up to which each has a column. Above it, nodes with the same results share one.
const COLUMNS: usize = 8;
/// Number of nodes that the heading of a column names.
const NAMED: usize = 3;

/// A row for each check, and a column for each node.
#[derive(Debug, Serialize)]
pub(super) struct TestGrid<'a> {
    columns: Vec<String>,
    rows: Vec<(String, Vec<Cell<'a>>)>,
}

#[derive(Debug, PartialEq, Serialize)]
struct Cell<'a> {
    tone: Tone,
    word: &'static str,
    reason: &'a str,
}

/// The results of a node, by the name of the check.
type Results = IndexMap<String, Verdict>;

/// The results of the node tests, by host.
#[derive(Debug, Default)]
pub(super) struct NodeTests(IndexMap<String, Results>);

impl NodeTests {
    /// Adds the results of a test. A later result of a check replaces the earlier one.
    pub(super) fn add(&mut self, host: &str, results: Results) {
        let known = self.0.entry(host.to_owned()).or_default();
        known.retain(|check, _| !results.contains_key(check));
        known.extend(results);
    }

    /// Returns the hosts, each with its results as text.
    pub(super) fn lines(&self) -> impl Iterator<Item = (&str, Vec<String>)> {
        self.0.iter().map(|(host, results)| {
            (host.as_str(), results.iter().map(|(check, verdict)| verdict.line(check)).collect())
        })
    }
}

impl<'a> TestGrid<'a> {
    /// Returns `None` if no node was tested. `others` are further hosts that the run has changed.
    pub(super) fn new(
        tests: &'a NodeTests,
        others: impl Iterator<Item = &'a String>,
    ) -> Option<Self> {
        let mut hosts: IndexMap<&str, Option<&Results>> =
            tests.0.iter().map(|(host, results)| (host.as_str(), Some(results))).collect();
        for host in others {
            hosts.entry(host).or_default();
        }
        let mut checks: IndexSet<_> = tests.0.values().flat_map(Results::keys).cloned().collect();
        if checks.is_empty() {
            return None;
        }
        // The journal lacks the checks of the network that no node has had.
        checks.extend([Check::Pod].iter().chain(&Check::PROBES).map(Check::to_string));

        let mut columns: Vec<(Vec<&str>, Option<&Results>)> = Vec::new();
        for (host, own) in &hosts {
            match columns.iter_mut().find(|(_, known)| hosts.len() > COLUMNS && known == own) {
                Some((names, _)) => names.push(host),
                None => columns.push((vec![host], *own)),
            }
        }

        let rows = checks.into_iter().map(|check| {
            let results = columns.iter().map(|(_, own)| (*own)?.get(&check));
            let cells = results.map(Cell::new).collect();
            (check, cells)
        });
        let rows = rows.collect();
        let columns = columns.iter().map(|(names, _)| first_names(names, NAMED)).collect();
        Some(Self { columns, rows })
    }
}

impl<'a> Cell<'a> {
    fn new(verdict: Option<&'a Verdict>) -> Self {
        let (tone, word, reason) = match verdict {
            Some(Verdict::Works) => (Tone::Good, "works", ""),
            Some(Verdict::Fails(reason) | Verdict::Unsteady(reason)) => {
                (Tone::Bad, "failed", &**reason)
            }
            Some(Verdict::NotChecked(reason) | Verdict::Absent(reason)) => {
                (Tone::Warn, "not tested", &**reason)
            }
            None => (Tone::Warn, "not tested", ""),
        };
        Self { tone, word, reason }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;

    fn tests(hosts: Json) -> NodeTests {
        NodeTests(serde_json::from_value(hosts).expect("verdicts"))
    }

    #[test]
    fn check_without_a_result_is_not_tested() {
        let tests = tests(json!({
            "w1": {"lookup": "works", "peer": "works"},
            "w2": {"lookup": {"fails": "error: timeout"}},
            "w3": {"lookup": {"not_checked": "no DNS"}, "peer": "works"},
        }));
        let others = ["w1".to_owned(), "w4".to_owned()];

        let grid = TestGrid::new(&tests, others.iter()).expect("a grid");

        let row = |index: usize| -> Vec<_> {
            grid.rows[index].1.iter().map(|cell| (cell.word, cell.reason)).collect()
        };
        let (works, untested) = (("works", ""), ("not tested", ""));
        assert_eq!(grid.columns, ["w1", "w2", "w3", "w4"]);
        assert_eq!(
            row(0),
            [works, ("failed", "error: timeout"), ("not tested", "no DNS"), untested]
        );
        assert_eq!(row(1), [works, untested, works, untested]);
        assert_eq!((&grid.rows[5].0, row(5)), (&Check::Peer.to_string(), vec![untested; 4]));
    }

    #[test]
    fn many_nodes_with_the_same_results_share_a_column() {
        let hosts = (1..=20).map(|number| (format!("w{number}"), json!({"lookup": "works"})));
        let mut hosts: Json = hosts.collect();
        hosts["w2"] = json!({});
        let tests = tests(hosts);

        let grid = TestGrid::new(&tests, [].iter()).expect("a grid");

        assert_eq!(grid.columns, ["w1, w3, w4 and 16 more", "w2"]);
    }

    #[test]
    fn run_without_node_tests_has_no_grid() {
        assert!(TestGrid::new(&NodeTests::default(), ["w1".to_owned()].iter()).is_none());
    }
}
