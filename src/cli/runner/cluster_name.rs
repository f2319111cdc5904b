//! The name of the cluster that a run works on.

use crate::engine::{self, Prepared};

/// Returns the setting `cluster_name`, or else what the inventory is called; empty if neither tells anything.
pub(crate) fn cluster_name(prepared: &Prepared) -> String {
    let name = engine::run_variable(prepared, "kup_play_cluster").ok();
    name.as_ref().and_then(|name| name.as_str()).unwrap_or_default().to_owned()
}
