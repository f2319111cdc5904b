//! The steps that other steps prepare or begin, so that removing one from a copy removes all of it.

use schemars::JsonSchema;
use serde::Serialize;

use super::copies::Copy;
use super::essentials::argument;
use crate::playbook::Task;

/// Whether the playbooks of the run still have each step.
#[derive(Clone, Copy, Debug, Serialize, JsonSchema)]
pub(crate) struct Steps {
    /// Whether the run has `trial.yml`, with its trial. The downloads begin it only then.
    pub trial: bool,
    /// Whether `tasks/node.yml` tests the node. It is measured only then.
    pub node_test: bool,
    /// Whether `upgrade-cp.yml` gives etcd the patch version that it needs. If not, the precheck demands that version.
    pub etcd_patch: bool,
}

impl Default for Steps {
    fn default() -> Self {
        Self { trial: true, node_test: true, etcd_patch: true }
    }
}

impl Steps {
    pub(crate) fn from_copy(copy: &Copy) -> Self {
        let has = |file, is_step: fn(&Task) -> bool| {
            copy.tasks_of(file).map(|tasks| tasks.into_iter().any(is_step))
        };
        Self {
            trial: has("trial.yml", |task| task.module == "trial").unwrap_or(false),
            node_test: has("tasks/node.yml", is_node_test).unwrap_or(true),
            etcd_patch: has("upgrade-cp.yml", |task| task.module == "static_pods").unwrap_or(true),
        }
    }
}

fn is_node_test(task: &Task) -> bool {
    task.module == "node_test" && argument(task, "state").is_some_and(|state| state == "passed")
}
