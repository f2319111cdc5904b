//! The arguments `kubeconfig` and `context` of actions.

use serde_json::{Map, Value as Json};

use crate::journal::Access;
use kup_host::module_utils::coerced;

/// Arguments with which a task selects its cluster.
pub(super) const ARGUMENTS: [&str; 2] = ["kubeconfig", "context"];

/// Reads the arguments of a task that select its cluster.
pub fn read(arguments: &Map<String, Json>) -> serde_json::Result<Access> {
    let given = ARGUMENTS
        .iter()
        .filter_map(|name| Some(((*name).to_owned(), arguments.get(*name)?.clone())));
    serde_json::from_value(coerced::<Access>(given.collect()))
}
