//! The supervisor of the built-in playbooks and their copies: it connects the state to the engine.

use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};

use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use super::node::{self, NodeState};
use super::protections::{NO_STEP, Protections};
use super::variable::{self, Kup};
use super::{Change, RunState, changes};
use crate::actions::{Action, Failure, Milestone};
use crate::engine::{Call, Omission, Supervisor};
use crate::playbook::{Play, Task, Tasks};
use crate::source::{self, Node};
use crate::template::{Scope, Value};
use crate::upgrade::declarations;
use crate::upgrade::plan::action::UpgradePlan;
use crate::upgrade::playbooks::built_in_tasks;
use crate::upgrade::playbooks::copies::Copy;
use crate::upgrade::playbooks::current::CurrentFiles;
use crate::upgrade::playbooks::steps::Steps;
use crate::upgrade::run::verification::GivenSettings;
use crate::upgrade::run::{Fact, Run, SharedRun, settings};
use crate::upgrade::verify::health::K8sHealth;
use crate::vars::{StateVariable, TaskScope, node_of};
use kup_host::module_utils::args::Flag;
use kup_host::module_utils::protection::Status;
use kup_host::module_utils::{Proof, Protection, args};

const IS_ROLLBACK: &str = "{{ kup.rollback is not none }}";
/// A copy counts as one that prompts if its files name the setting, so only the prompt's own tasks do.
const IS_UNATTENDED: &str =
    "{{ not kup.only_asks and upgrade_confirm and not kup_play_attended | default(false) }}";
/// Arguments that come from the state, as the settings feed others: module, argument and template.
const FED_BY_STATE: [(&str, &str, &str); 15] = [
    ("api_ready", "was_ready", "{{ kup.has_api }}"),
    ("drain_plan", "host_work", "{{ {} if kup.rollback else kup.host_work }}"),
    ("precheck", "host_work", "{{ kup.host_work }}"),
    ("precheck", "unattended", IS_UNATTENDED),
    ("precheck", "repeated", "{{ kup.is_repeated }}"),
    ("network_plugin", "unattended", IS_UNATTENDED),
    ("upgrade_guard", "absent", "{{ kup.drains.absent }}"),
    (
        "upgrade_plan",
        "updated",
        "{{ kup.host_work | dict2items | selectattr('value.is_needed') | map(attribute='key') | list }}",
    ),
    ("kubectl_drain", "rollback", IS_ROLLBACK),
    ("node_test", "rollback", IS_ROLLBACK),
    ("upgrade_guard", "rollback", IS_ROLLBACK),
    ("verify_versions", "rollback", IS_ROLLBACK),
    ("static_pods", "snapshot", "{{ kup.snapshot_sha256 }}"),
    ("rollback_decision", "began", "{{ kup.backup_began }}"),
    ("rollback_decision", "earlier", "{{ kup.decision }}"),
];

/// Returns the templates of the arguments that the settings and the state feed, by module.
pub(crate) fn fed_arguments() -> BTreeMap<String, Map<String, Json>> {
    let mut fed = declarations::feeds::arguments();
    for (module, argument, template) in FED_BY_STATE {
        fed.entry(module.to_owned()).or_default().insert(argument.to_owned(), json!(template));
    }
    fed
}

/// The default arguments of each module that has any.
static ARGUMENTS: LazyLock<HashMap<String, Node>> = LazyLock::new(|| {
    // JSON is also YAML, so this cannot fail.
    let parsed = fed_arguments().into_iter().filter_map(|(module, arguments)| {
        let place = PathBuf::from(format!("settings for {module}"));
        let text = format!("{:#}", Json::Object(arguments));
        Some((module, source::load_str(&text, &place).ok()?))
    });
    parsed.collect()
});

/// Keeps the state of one run.
#[derive(Debug)]
pub(crate) struct RunSupervisor {
    files: CurrentFiles,
    state: SharedState,
}

#[derive(Clone, Debug)]
pub(super) struct SharedState {
    state: Arc<Mutex<State>>,
    pub run: SharedRun,
}

#[derive(Debug, Default)]
pub(super) struct State {
    pub results: RunState,
    protections: Protections,
    /// The run's state as a value, until it changes.
    common: Option<Value>,
}

impl SharedState {
    pub(super) fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the parts of `kup` that are the same for all tasks.
    pub(super) fn common(&self) -> Value {
        let State { results, common, .. } = &mut *self.lock();
        common.get_or_insert_with(|| variable::common(results, &self.run.get())).clone()
    }
}

impl RunSupervisor {
    /// Creates the supervisor of a run of these playbooks.
    pub(crate) fn new(files: CurrentFiles, copy: &Copy, has_own_packages: bool) -> Self {
        let (steps, is_rehearsal) = (Steps::from_copy(copy), copy.is_rehearsal());
        Self::with_state(
            files,
            RunState { has_own_packages, steps, is_rehearsal, ..RunState::new(false) },
        )
    }

    /// Creates the supervisor of a command that only answers a question.
    pub(crate) fn for_question(files: CurrentFiles) -> Self {
        Self::with_state(files, RunState::new(true))
    }

    /// Returns a part of `kup`, such as `renewal`; null until its task has run.
    pub(crate) fn part(&self, name: &str) -> Json {
        json!(self.state.lock().results)[name].take()
    }

    /// Returns the run for its actions.
    pub(crate) fn run(&self) -> SharedRun {
        self.state.run.clone()
    }

    fn with_state(files: CurrentFiles, results: RunState) -> Self {
        let run = SharedRun::default();
        run.alter(|run| run.is_procedure = !results.only_asks);
        let state = Arc::new(Mutex::new(State { results, ..State::default() }));
        Self { files, state: SharedState { state, run } }
    }
}

impl StateVariable for RunSupervisor {
    fn value(&self, scope: &TaskScope) -> Value {
        Value::from_object(Kup { state: self.state.clone(), scope: scope.clone() })
    }
}

impl Supervisor for RunSupervisor {
    fn supervises(&self, file: &Path) -> bool {
        self.files.contains(file)
    }

    fn adopt(&self, file: &Path) {
        self.files.add(file);
    }

    fn is_built_in(&self, task: &Task) -> bool {
        !self.state.run.get().is_procedure || built_in_tasks::contains(task)
    }

    fn default_arguments(&self, module: &str) -> Option<Node> {
        ARGUMENTS.get(module).cloned()
    }

    fn is_essential(&self, play: &Play, scope: &Arc<dyn Scope>) -> bool {
        let mut tasks = play.tasks.iter().flat_map(|item| item.tasks(Tasks::Listed));
        let is_plan = tasks.any(|task| task.module == UpgradePlan::DECLARATION.name);

        // A run that starts in the verification needs neither a version nor a plan.
        let version = scope.lookup("kube_version");
        let is_unset =
            version.as_ref().and_then(node_of).is_some_and(|node| node.as_str() == Some(""));
        is_plan && !is_unset
    }

    fn begin_play(&self, tasks: &[(&Task, Option<Omission>)]) {
        self.state.lock().protections.begin_play(tasks);
    }

    fn admit(&self, call: &Call<'_>) -> Result<Vec<Milestone>, Failure> {
        let Some(needs) = call.needs.filter(|_| !call.check) else { return Ok(Vec::new()) };
        let parameters = node::parameters(call.scope, &self.state.run.get())?;
        let wants_trial = wants_trial(call.scope)?;

        let state = self.state.lock();
        let node = NodeState::new(&state.results, call.scope, parameters);
        let excuse = |step| match step {
            Protection::Baseline if state.results.baseline.is_some() => Some(Status::Done),
            Protection::Trial if !wants_trial => Some(Status::Waived("trial is false".to_owned())),
            Protection::NodeTest if !state.results.steps.node_test => {
                Some(Status::Waived(NO_STEP.to_owned()))
            }
            Protection::Gate | Protection::Drain if !node.has_api => {
                Some(Status::Impossible("the API does not answer".to_owned()))
            }
            Protection::Drain if !node.has_drain => {
                Some(Status::Waived("the playbook passes node_drain: false".to_owned()))
            }
            _ => None,
        };

        let host = call.scope.host();
        let required =
            needs(call.arguments.clone().into(), node.situation(&state.results, call.scope));
        let required = required.map_err(|error| args::wrong(call.module, &error))?;
        let decision = state.protections.check(&required, host, excuse);
        tracing::debug!(
            module = call.module,
            host,
            ?required,
            ?decision,
            "checked the protections"
        );
        match decision {
            Ok(unprotected) => Ok(unprotected.into_iter().map(Milestone::Unprotected).collect()),
            Err(missing) => {
                Err(Failure::new(format!("cannot run {} on {host}: {missing}", call.module)))
            }
        }
    }

    fn changes(&self, call: &Call<'_>, proofs: Vec<Proof>) -> Result<Vec<Json>, Failure> {
        let mut changes = changes::from_proofs(call, proofs)
            .map_err(|error| Failure::new(format!("{}: {}", call.module, error.message())))?;
        if call.module == K8sHealth::DECLARATION.name {
            let first = node::control_planes(call.scope).into_iter().next();
            let given = GivenSettings::from_task(call.scope, first.as_deref())?;
            changes.push(json!(Fact::Verification(given)));
        }
        Ok(changes)
    }

    fn apply(&self, change: &Json) -> Result<(), serde_json::Error> {
        let mut state = self.state.lock();
        // Plans can have the values of settings.
        let kind = change
            .as_object()
            .and_then(|change| change.keys().next())
            .map(String::as_str)
            .or(change.as_str());
        tracing::debug!(
            kind,
            protection = change.get("protection").map(ToString::to_string),
            "changed the state"
        );
        if let Ok(fact) = Fact::deserialize(change) {
            self.state.run.alter(|run| run.apply(fact));
            state.common = None;
            return Ok(());
        }
        match Change::deserialize(change)? {
            Change::Protection(evidence) => state.protections.record(&evidence),
            Change::BackedUp(host) => state.protections.backed_up.extend([host]),
            change => {
                // Each host has these changes, and only `kup.node` shows them.
                let is_of_host = matches!(
                    change,
                    Change::Images { .. } | Change::NodeName { .. } | Change::Rebooted { .. }
                );
                self.state.run.alter(|run| state.results.apply(change, run));
                state.common.take_if(|_| !is_of_host);
            }
        }
        Ok(())
    }

    fn begin_round(&self) {
        let mut state = self.state.lock();
        *state = State { results: state.results.next_round(), ..State::default() };
        self.state.run.alter(Run::begin_round);
    }
}

/// Returns the setting `trial`, which counts for the first control plane node, where the trial runs.
fn wants_trial(scope: &TaskScope) -> Result<bool, Failure> {
    let first = node::control_planes(scope).into_iter().next();
    let first = first.and_then(|host| scope.manager().host_scope(&host));

    // Only the task's own scope has the variables of the play.
    for scope in first.iter().chain([scope]) {
        if !settings::declared::<Flag>(scope, "trial")?.0 {
            return Ok(false);
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::MODULES;

    #[test]
    fn each_fed_argument_exists() {
        assert_eq!(ARGUMENTS.len(), fed_arguments().len());
        for (module, arguments) in &*ARGUMENTS {
            let known = (MODULES.find(module).expect(module).arguments)();
            for (name, _) in arguments.as_map().expect("arguments") {
                let name = name.as_str().expect("a name");
                assert!(known.contains(&name), "{module} has no argument {name}");
            }
        }
    }
}
