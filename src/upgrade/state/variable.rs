//! The variable `kup`.

use std::sync::Arc;

use minijinja::value::{Enumerator, Object};
use schemars::JsonSchema;
use serde::Serialize;

use super::RunState;
use super::node::{self, NodeState};
use super::supervisor::SharedState;
use crate::template::{self, TemplateError, Value};
use crate::upgrade::inventory::CONTROL_PLANES;
use crate::upgrade::run::Run;
use crate::vars::{RunVars, TaskScope};

/// The state of a run.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "only its schema is used; `Kup` computes each part when it is read")]
pub(super) struct Schema {
    #[serde(flatten)]
    conclusions: Conclusions,
    /// The facts that the plays gather: those about hardware only if the run has hooks or other tasks of yours.
    gather_subset: Vec<String>,
    /// The file of the hook for the variable `moment`; none if there is no such file.
    hook: Option<String>,
    /// The part for the task's host.
    node: NodeState,
    /// The phases of the upgrade that `--tags` and `--skip-tags` select.
    tags: Tags,
    #[serde(flatten)]
    state: RunState,
}

/// Conclusions from the state that several playbooks need.
#[derive(Debug, Serialize, JsonSchema)]
struct Conclusions {
    /// False only if the plan says that the cluster has the version already.
    has_work: bool,
    /// Whether the run changes the cluster for a plan, and has not begun a rollback.
    is_upgrading: bool,
    /// Whether `rollback_automatically` has decided to roll back.
    is_rolling_back: bool,
    /// False if the API did not answer when a rollback last asked it.
    has_api: bool,
    /// Whether the API is ready again after a restore of etcd.
    is_restored: bool,
    /// Whether `rollback_automatically` has decided to roll back, and the rollback has not begun yet.
    awaits_rollback: bool,
    /// Whether an upgrade with `rollback_automatically` has recorded a failure, or has decided to roll back.
    has_failures: bool,
    /// False if the upgrade continues with a further minor version after this one.
    is_last_round: bool,
    /// Whether the rollback continues with an earlier minor version after this one.
    rolls_back_further: bool,
    /// Whether objects that worked before an earlier run have to work for this one: in an upgrade, and in a verification on its own.
    demands_repairs: bool,
    /// False in a soak, and for a version that the kubelets skip.
    upgrades_kubelets: bool,
    /// For the keyword `stand_ins`: the control plane nodes once an upgrade or a rollback is planned, and none before.
    stand_ins: Vec<&'static str>,
    /// Patterns of the hosts on which etcd is restored: the control plane nodes, except those that are gone.
    restored_hosts: Vec<String>,
}

impl Conclusions {
    fn new(state: &RunState, run: &Run) -> Self {
        let plan = state.plan.as_ref();
        let is_upgrading = plan.is_some_and(|plan| plan.is_needed) && state.rollback.is_none();
        Self {
            has_work: plan.is_none_or(|plan| plan.is_needed),
            is_upgrading,
            demands_repairs: run.procedure.demands_repairs(),
            has_api: !run.lacks_api,
            is_restored: run.is_restored,
            is_rolling_back: state.is_rolling_back(),
            awaits_rollback: is_upgrading && state.is_rolling_back(),
            has_failures: state.is_rolling_back() || !state.decision.failures.is_empty(),
            is_last_round: state.is_last_round(),
            rolls_back_further: state
                .rollback
                .as_ref()
                .is_some_and(|back| !back.plan.then.is_empty()),
            upgrades_kubelets: state.upgrades_kubelets(),
            stand_ins: Vec::from_iter(
                (plan.is_some() || state.rollback.is_some()).then_some(CONTROL_PLANES),
            ),
            restored_hosts: match &state.recovery {
                Some(recovery) => recovery.control_planes.clone(),
                None => vec![CONTROL_PLANES.to_owned()],
            },
        }
    }
}

/// The phases of the upgrade that `--tags` and `--skip-tags` select.
#[derive(Debug, Serialize, JsonSchema)]
struct Tags {
    /// Whether the tags select `upgrade-cp` or `upgrade-worker`.
    upgrades_nodes: bool,
    /// Whether the tags select `verify`, or both `upgrade-cp` and `upgrade-worker`. Only then does a further minor
    /// version follow.
    completes_round: bool,
}

impl Tags {
    fn new(run: &RunVars) -> Self {
        let [control_planes, workers, verify] =
            ["upgrade-cp", "upgrade-worker", "verify"].map(|phase| {
                run.run_tags.iter().any(|tag| tag == phase || tag == "all")
                    && !run.skip_tags.iter().any(|tag| tag == phase)
            });
        Self {
            upgrades_nodes: control_planes || workers,
            completes_round: verify || control_planes && workers,
        }
    }
}

/// Returns the parts of the variable that are the same for all tasks.
pub(super) fn common(state: &RunState, run: &Run) -> Value {
    #[derive(Serialize)]
    struct Common<'a> {
        #[serde(flatten)]
        conclusions: Conclusions,
        #[serde(flatten)]
        state: &'a RunState,
    }

    to_value(&Common { conclusions: Conclusions::new(state, run), state })
}

fn to_value(value: &impl Serialize) -> Value {
    template::from_json(&serde_json::json!(value))
}

/// The variable as one task sees it.
#[derive(Debug)]
pub(super) struct Kup {
    pub state: SharedState,
    pub scope: TaskScope,
}

impl Kup {
    fn node(&self) -> Result<Value, TemplateError> {
        // The templates of the parameters can read the state too, so it is not locked yet.
        let parameters = node::parameters(&self.scope, &self.state.run.get())?;
        Ok(to_value(&NodeState::new(&self.state.lock().results, &self.scope, parameters)))
    }
}

impl Object for Kup {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let value = match key.as_str()? {
            "node" => self.node(),
            "tags" => Ok(to_value(&Tags::new(self.scope.manager().run()))),
            "gather_subset" => Ok(to_value(&node::gather_subset(&self.scope))),
            "hook" => node::hook(&self.scope).map(|file| to_value(&file)),
            _ => return self.state.common().get_item(key).ok().filter(|part| !part.is_undefined()),
        };
        Some(value.unwrap_or_else(|error| Value::from(minijinja::Error::from(error))))
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        let common = self.state.common();
        let keys = common.try_iter().into_iter().flatten();
        Enumerator::Values(
            keys.chain(["gather_subset", "hook", "node", "tags"].map(Value::from)).collect(),
        )
    }
}
