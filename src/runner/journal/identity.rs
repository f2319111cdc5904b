//! The cluster that a run belongs to.

use std::path::Path;

use serde_json::Value as Json;

use super::History;
use super::record::{Access, Start};
use crate::inventory::absolute_source;

impl Start {
    /// Returns the sources of the inventory with absolute paths. Earlier versions have stored only those on the
    /// command line; without any, the inventory is the default one in the working directory.
    pub fn sources(&self) -> Vec<String> {
        if !self.inventory.is_empty() {
            return self.inventory.clone();
        }
        let given = self.options.pointer("/common/inventory").and_then(Json::as_array);
        let given = given.into_iter().flatten().filter_map(Json::as_str);
        let given: Vec<_> = given.map(str::to_owned).collect();
        let given = absolute_sources(&given, &self.directory);
        if given.is_empty() { vec![self.directory.display().to_string()] } else { given }
    }
}

impl History {
    /// Returns whether the run has all these inventory sources, which have absolute paths.
    pub fn has_inventory(&self, sources: &[String]) -> bool {
        let own = self.start.as_ref().map(Start::sources).unwrap_or_default();
        !sources.is_empty() && sources.iter().all(|source| own.contains(source))
    }

    /// Returns the UID of the run's cluster, if it has reached the API.
    pub fn cluster_uid(&self) -> Option<&str> {
        self.clusters.get(&Access::default()).map(String::as_str)
    }

    /// Returns whether two runs belong to the same cluster: by its UID, or by the inventory if a run has ended before
    /// it has reached the API.
    pub fn is_of_same_cluster(&self, other: &Self) -> bool {
        match (self.cluster_uid(), other.cluster_uid()) {
            (Some(own), Some(other)) => own == other,
            _ => {
                let sources = |history: &Self| history.start.as_ref().map(Start::sources);
                sources(self) == sources(other)
            }
        }
    }
}

/// Returns inventory sources as the first record of a journal has them.
pub fn absolute_sources(sources: &[String], directory: &Path) -> Vec<String> {
    sources.iter().map(|source| absolute_source(source, directory)).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::testing::written;
    use super::*;

    fn run(inventory: &str, uid: Option<&str>) -> History {
        let mut records = vec![
            json!({"record": "run", "version": 1, "id": "", "at": "", "operator": "",
            "folder": "/home/ops", "options": {"common": {"inventory": [inventory]}}, "playbooks": [], "files": [],
            "extra_vars": [], "withheld": []}),
        ];
        records.extend(uid.map(|uid| json!({"record": "locked", "at": "", "cluster": uid})));
        History::read(written(&records, "").path()).expect("a journal").expect("a history")
    }

    #[test]
    fn runs_are_compared_by_cluster_and_else_by_inventory() {
        let prod = run("prod.yml", Some("1"));
        assert!(prod.has_inventory(&["/home/ops/prod.yml".to_owned()]));
        for (other, is_same) in [
            (run("prod.yml", Some("1")), true),
            (run("renamed.yml", Some("1")), true),
            (run("prod.yml", Some("2")), false),
            (run("./prod.yml", None), true),
            (run("test.yml", None), false),
            (run("cp1,", None), false),
        ] {
            assert_eq!(prod.is_of_same_cluster(&other), is_same, "{:?}", other.start);
        }
    }
}
