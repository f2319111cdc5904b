//! The keys of a task's result that reports read.

use serde::Deserialize;
use serde_json::{Map, Value as Json};

use kup_node::partial;

partial::structs! {
    /// The result of any module, also of the user's own. A value of another type than here counts as missing.
    pub(super) struct TaskResult {
        pub changed: bool,
        pub failed: bool,
        pub skipped: bool,
        pub unreachable: bool,
        pub msg: String,
        /// A longer message for people than `msg`.
        #[serde(rename = "_ansible_explanation")]
        pub explanation: String,

        pub cmd: Option<Json>,
        pub rc: Option<Json>,
        pub stdout: String,
        pub stderr: String,

        /// Results of the items of a loop.
        pub results: Vec<TaskResult>,
        pub item: Option<Json>,
        #[serde(rename = "_ansible_item_label")]
        pub label: Option<Json>,

        /// Problems that kubeadm's checks have found. Only results of kubeadm have this key.
        pub preflight: Option<Json>,
        pub phases: Json,
        pub findings: Json,
        /// The results of a node test.
        pub verdicts: Json,
    }
}

impl TaskResult {
    pub(super) fn new(result: &Map<String, Json>) -> Self {
        Self::deserialize(result).unwrap_or_else(|_| partial::from_json(&result.clone().into()))
    }

    pub(super) fn has_failed(&self) -> bool {
        self.failed || self.unreachable
    }
}
