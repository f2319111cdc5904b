//! Results of `kubectl_drain`.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::Serialize;

use crate::kubernetes::drain::{DrainResult, PodStatus};
use kup_host::module_utils::Diff;

#[derive(Serialize, JsonSchema)]
pub(super) struct Named<'a> {
    /// Name of the node.
    pub name: &'a str,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Evictions<'a> {
    /// Whether the node was skipped and restored, as the policy of a budget or `skip_accepted` demands.
    pub node_skipped: bool,
    /// Pods that were deleted in violation of their budgets.
    pub forced: &'a [String],
    /// Pods that were evicted, each as `namespace/name`.
    pub evicted: &'a [String],
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Completed<'a> {
    /// Pods that were evicted after their replacement was ready.
    pub replaced: &'a [String],
    /// Pods that were evicted although a Service needed them, each with the reason.
    pub unreplaced: &'a BTreeMap<String, String>,
    /// New pods on the node, which tolerate its cordon or name it.
    pub returned: &'a [String],
    /// Workloads and Services whose last pod was evicted, and does not come back.
    pub lost: &'a BTreeSet<String>,
    /// Seconds for which budgets have delayed evictions.
    pub waited_for: &'a BTreeMap<String, u64>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Remaining<'a> {
    /// Pods that remain after a failure or on a skipped node, each with the reason.
    #[schemars(with = "BTreeMap<String, String>")]
    pub left: &'a BTreeMap<String, PodStatus>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Preview<'a> {
    /// In check mode, the pods that would be evicted.
    pub would_evict: &'a [String],
    /// In check mode, the pods whose eviction is refused now, each with the reason.
    #[schemars(with = "BTreeMap<String, String>")]
    pub blocked: &'a BTreeMap<String, PodStatus>,
}

impl Preview<'_> {
    /// Returns the pods that would leave a node, if there are any.
    pub(super) fn diff(&self, node: &str) -> Option<Diff> {
        let pods: BTreeSet<_> = self.would_evict.iter().chain(self.blocked.keys()).collect();
        let lines: String = pods.into_iter().map(|pod| format!("{pod}\n")).collect();
        (!lines.is_empty())
            .then(|| Diff::of(format!("pods that leave {node}"), lines, String::new()))
    }
}

impl<'a> Evictions<'a> {
    pub(super) fn new(result: &'a DrainResult, node_skipped: bool) -> Self {
        Self { node_skipped, forced: &result.forced, evicted: &result.evicted }
    }
}

impl<'a> From<&'a DrainResult> for Completed<'a> {
    fn from(result: &'a DrainResult) -> Self {
        Self {
            replaced: &result.replaced,
            unreplaced: &result.unreplaced,
            returned: &result.returned,
            lost: &result.lost,
            waited_for: &result.waited,
        }
    }
}
