//! Journals of the runs that a test has started.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::test::Test;

impl Test {
    /// The directory of all journals.
    pub(crate) fn runs(&self) -> PathBuf {
        self.home().join(".local/state/kup-play/runs")
    }

    /// The journals, the oldest first.
    pub(crate) fn journals(&self) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.runs()).into_iter().flatten();
        let paths = entries.map(|entry| entry.expect("an entry").path().join("journal.jsonl"));
        let mut paths: Vec<_> = paths.filter(|path| path.exists()).collect();
        // Names have seconds only. A run's directory does not change after its journal was created.
        paths.sort_by_key(|path| {
            let directory = path.parent().expect("a directory");
            directory.metadata().and_then(|data| data.modified()).expect("a time")
        });
        paths
    }

    /// The newest journal.
    pub(crate) fn journal(&self) -> PathBuf {
        self.journals().pop().expect("there is no journal")
    }

    /// How often a task has begun on a host, in the newest journal. Tasks that change nothing have
    /// no record of their beginning, and count when they have ended.
    pub(crate) fn begun(&self, task: &str, host: &str) -> usize {
        // Tests poll this, and parsing all records would take the cores from their cluster.
        let text = self
            .journals()
            .pop()
            .and_then(|path| fs::read_to_string(path).ok())
            .unwrap_or_default();
        let name = Value::from(task).to_string();
        let name = name.trim_end_matches('"');
        let records = text
            .lines()
            .filter(|line| line.contains(name))
            .filter_map(|line| serde_json::from_str(line).ok());
        let matches = |record: &Value| {
            (record["record"] == "begun" || record["record"] == "ended")
                && record["name"].as_str().is_some_and(|name| without_version(name) == task)
                && record["host"] == host
        };
        records.filter(matches).count()
    }
}

/// The records of a journal.
pub(crate) fn records(journal: &Path) -> Vec<Value> {
    let text = fs::read_to_string(journal).expect("cannot read the journal");
    text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
}

/// Removes the version from the end of a task's name.
fn without_version(name: &str) -> &str {
    name.rsplit_once(" 1.").map_or(name, |(start, _)| start)
}
