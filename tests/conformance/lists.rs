//! Lists of cases that differ from Ansible.

use std::collections::BTreeMap;
use std::fs;

use crate::case::directory;

/// The expected result of a case.
pub(crate) enum Expectation {
    Equal,
    /// Differs on purpose, for this reason.
    Intended(String),
    /// Differs because of a missing feature.
    Pending(String),
}

pub(crate) type List = BTreeMap<String, String>;

pub(crate) fn read(file: &str) -> List {
    let text = fs::read_to_string(directory().join(file)).expect("cannot read the list of cases");
    let list: Option<List> = serde_yaml::from_str(&text).expect("a mapping of case to reason");
    list.unwrap_or_default()
}

pub(crate) fn expectation(name: &str, differences: &List, pending: &List) -> Expectation {
    match (differences.get(name), pending.get(name)) {
        (Some(reason), _) => Expectation::Intended(reason.clone()),
        (None, Some(missing)) => Expectation::Pending(missing.clone()),
        (None, None) => Expectation::Equal,
    }
}

impl Expectation {
    /// Checks the result. A listed case must differ, so that the lists stay correct.
    pub(crate) fn check(&self, result: Result<(), String>) -> Result<(), String> {
        match (self, result) {
            (Self::Equal, result) => result,
            (Self::Intended(_) | Self::Pending(_), Err(_)) => Ok(()),
            (Self::Intended(reason), Ok(())) => {
                Err(format!("equal now: remove it from differences.yml ({reason})"))
            }
            (Self::Pending(missing), Ok(())) => {
                Err(format!("passes now: remove it from pending.yml ({missing})"))
            }
        }
    }
}

pub(crate) fn all_exist(lists: &[&List], cases: &[String]) -> Result<(), String> {
    let unknown: Vec<_> =
        lists.iter().flat_map(|list| list.keys()).filter(|name| !cases.contains(name)).collect();
    if unknown.is_empty() { Ok(()) } else { Err(format!("unknown cases: {unknown:?}")) }
}
