//! Runs one task on one host: loop, condition, delegation, retries and result.

mod action_plugin;
mod async_task;
mod attempts;
pub(super) mod connection;
mod context;
mod extension;
pub(super) mod fact_modules;
pub(super) mod failed_task;
pub(super) mod inventory_hosts;
pub(super) mod invocation;
pub(super) mod keywords;
mod loops;
mod notification;
mod pipeline;
mod recording;
mod retirement;
mod skipped_result;
mod supervision;
mod versions;

use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::{Map, Value as Json, json};
use tokio::sync::Semaphore;

use super::interrupt::cancellable;
use super::services::Services;
use crate::actions::{self, Context, Effect, Failure, Milestone};
use crate::engine::result::{self, Result as TaskResult};
use crate::events::{Delegate, Event, Status, TaskInfo};
use crate::journal::{Interruption, Key};
use crate::playbook::Task;
use crate::source::Node;
use crate::template::{Scope, Variable};
use crate::vars::{BatchVars, Layer, TaskLayers, TaskScope};
use invocation::{Invocation, Target};
use keywords::{
    BOOLEAN_KEYWORDS, BooleanKeyword, DELEGATE_FACTS, IGNORE_ERRORS, IGNORE_UNREACHABLE, is_no_log,
    render_string, render_value,
};

pub(super) use notification::Notification;

/// A task on a host, with the data that it needs to run.
pub(super) struct HostTask<'a> {
    pub services: &'a Services,
    pub task: &'a Task,
    pub info: Arc<TaskInfo>,
    pub scope: TaskScope,
    /// Variables of the batch and the task, for the host that the task is delegated to.
    pub delegation: Option<(Arc<BatchVars>, TaskLayers)>,
    /// Directories to search for the task's files.
    pub search: Vec<std::path::PathBuf>,
    /// Working directory of the task on this machine; None for the current one.
    pub directory: Option<std::path::PathBuf>,
    /// True if the host runs the play independently of others.
    pub independent: bool,
    /// Limit shared by all hosts of a task with `throttle`.
    pub throttle: Option<Arc<Semaphore>>,
    /// Limit shared by all tasks of the run.
    pub forks: Option<&'a Semaphore>,
    /// Error of a keyword that applies to all hosts at once.
    pub keyword_error: Option<Failure>,
    /// Key of the task in the journal.
    pub key: Option<Key>,
    /// Run the task again although it was completed before the run was resumed.
    pub repeat: bool,
    /// Whether the task runs on this host for the whole batch.
    pub is_run_once: bool,
}

/// Outcome of a task on a host.
pub(in crate::engine) struct TaskOutcome {
    pub host: String,
    pub status: Status,
    /// Complete, uncensored result, for `register` and the variables of `rescue`.
    pub result: TaskResult,
    pub delegated_to: Option<String>,
    /// `ansible_host` of the delegate.
    pub address: Option<String>,
    /// The delegate, if the facts in the result belong to it.
    pub facts_host: Option<String>,
    /// Effects, each with the delegate of its item if they belong to it.
    pub effects: Vec<(Option<String>, Effect)>,
    pub milestones: Vec<Milestone>,
    /// Files and roles to include, one per item that was not skipped.
    pub includes: Vec<Include>,
    /// Notifications of the task, or of all items that have run. They count if any item has changed something.
    pub notifications: Vec<Notification>,
    pub no_log: bool,
    pub key: Option<Key>,
    /// True if the whole task was completed before the run was resumed.
    pub resumed: bool,
    pub duration: Duration,
}

/// A file of tasks or a role to include.
#[derive(Clone, Debug)]
pub(in crate::engine) struct Include {
    pub target: Target,
    /// Loop variables of the item that requested it.
    pub locals: Layer,
    /// Label of the item in the output.
    pub item: Option<String>,
    pub no_log: bool,
}

impl Include {
    /// Returns true if both have the same target and loop variables. Different items can have the same label.
    pub(in crate::engine) fn is_same_as(&self, other: &Self) -> bool {
        let is_equal = |(name, variable): (&String, &Variable)| matches!((variable, other.locals.get(name)), (Variable::Data(own), Some(Variable::Data(theirs))) if own == theirs);
        self.target == other.target && self.item == other.item && self.locals.iter().all(is_equal)
    }
}

/// An item of a loop.
pub(in crate::engine) struct Item<'a> {
    pub index: usize,
    pub locals: &'a Layer,
}

/// Outcome of one item, or of a task without a loop.
#[derive(Default)]
struct ItemOutcome {
    pub result: TaskResult,
    pub effects: Vec<Effect>,
    pub milestones: Vec<Milestone>,
    pub delegated_to: Option<String>,
    /// `ansible_host` of the delegate, if the task ran there.
    pub address: Option<String>,
    pub include: Option<Include>,
    pub notifications: Vec<Notification>,
    /// True if it was completed before the run was resumed.
    pub resumed: bool,
}

impl ItemOutcome {
    fn delegate(&self) -> Option<Delegate> {
        let address = self.address.clone();
        self.delegated_to.clone().map(|name| Delegate { name, address })
    }
}

/// Returns a name as it is written in the playbook.
fn source_text(node: &Node) -> String {
    node.as_str().map_or_else(|| node.to_json().to_string(), str::to_owned)
}

fn with_host(effects: Vec<Effect>, host: Option<&String>) -> Vec<(Option<String>, Effect)> {
    effects.into_iter().map(|effect| (host.cloned(), effect)).collect()
}

/// Creates the result of an include. It has `changed` unless it is an item of a loop.
fn include_result(target: &Target, is_item: bool) -> TaskResult {
    let mut result = Map::new();
    if !is_item {
        result.insert("changed".to_owned(), json!(false));
    }
    if let Some(file) = target.file() {
        result.insert("include".to_owned(), json!(file));
    }
    let (Target::Tasks { arguments, .. } | Target::Role { arguments, .. }) = target;
    result.insert("include_args".to_owned(), json!(arguments));
    result
}

impl HostTask<'_> {
    pub(super) async fn run(self) -> Option<TaskOutcome> {
        // The semaphores are never closed, so this cannot fail.
        let _throttle = match &self.throttle {
            Some(throttle) => throttle.acquire().await.ok(),
            None => None,
        };
        let _slot = match self.forks {
            Some(forks) => forks.acquire().await.ok(),
            None => None,
        };
        if self.services.interrupt.is_requested() {
            return None;
        }
        let host = self.scope.host().to_owned();
        self.services.events.emit(Event::HostStarted { task: self.info.clone(), host });
        let started = Instant::now();
        let scope: Arc<dyn Scope> = Arc::new(self.scope.clone());
        let Some(outcome) = cancellable(pin!(self.run_unless_retired(&scope))).await else {
            let (task, host) = (&self.info.name, self.scope.host());
            self.services.warn(format!("stopped rendering a template of '{task}' for {host}"));
            return None;
        };
        Some(TaskOutcome { duration: started.elapsed(), ..outcome })
    }

    fn empty_outcome(&self, scope: &Arc<dyn Scope>) -> TaskOutcome {
        TaskOutcome {
            host: self.scope.host().to_owned(),
            status: Status::Ok,
            result: Map::new(),
            delegated_to: None,
            address: None,
            facts_host: None,
            effects: Vec::new(),
            milestones: Vec::new(),
            includes: Vec::new(),
            notifications: Vec::new(),
            no_log: self.no_log(scope),
            key: self.key.clone(),
            resumed: false,
            duration: Duration::ZERO,
        }
    }

    /// Runs the task with all items of its loop.
    async fn run_whole(&self, scope: &Arc<dyn Scope>) -> TaskOutcome {
        let mut finished = self.empty_outcome(scope);
        let mut status_of_items = None;
        match self.items(scope) {
            Ok(None) => {
                let outcome = self.resume_or_run(&self.scope, None, finished.no_log).await;
                finished.facts_host =
                    outcome.delegated_to.clone().filter(|_| self.is_set(DELEGATE_FACTS, scope));
                finished.result = outcome.result;
                finished.resumed = outcome.resumed;
                finished.milestones = outcome.milestones;
                finished.effects = with_host(outcome.effects, finished.facts_host.as_ref());
                finished.delegated_to = outcome.delegated_to;
                finished.address = outcome.address;
                finished.includes.extend(outcome.include);
                finished.notifications = outcome.notifications;
            }
            Ok(Some(items)) => {
                status_of_items = Box::pin(self.run_loop(items, &mut finished)).await;
            }
            Err(failure) => finished.result = result::from_failure(failure),
        }
        finished.status = status_of_items.unwrap_or_else(|| self.status(&finished.result, scope));
        finished
    }

    /// Returns true if the keyword is true. If it cannot be evaluated, the task has failed.
    fn is_set(&self, keyword: BooleanKeyword, scope: &Arc<dyn Scope>) -> bool {
        let value = keyword.value(self.services.templar(), &self.task.keywords, scope);
        value.ok().flatten().unwrap_or(false)
    }

    pub(in crate::engine) fn no_log(&self, scope: &Arc<dyn Scope>) -> bool {
        is_no_log(self.services, self.task, scope)
    }

    /// Fails if a boolean keyword cannot be rendered or is not a boolean.
    fn check_keywords(&self, scope: &Arc<dyn Scope>) -> Result<(), Failure> {
        if let Some(failure) = &self.keyword_error {
            return Err(failure.clone());
        }
        let (templar, keywords) = (self.services.templar(), &self.task.keywords);
        // In ansible-core 2.18, only the included tasks render what an include inherits.
        if self.task.is_include() && templar.settings().is_before_2_19() {
            return Ok(());
        }

        BOOLEAN_KEYWORDS
            .iter()
            .try_for_each(|switch| switch.value(templar, keywords, scope).map(drop))
    }

    pub(in crate::engine) fn status(&self, result: &TaskResult, scope: &Arc<dyn Scope>) -> Status {
        if result::flag(result, "unreachable") {
            match self.is_set(IGNORE_UNREACHABLE, scope) {
                true => Status::UnreachableIgnored,
                false => Status::Unreachable,
            }
        } else if result::has_failed(result) {
            match self.is_set(IGNORE_ERRORS, scope) {
                true => Status::FailedIgnored,
                false => Status::Failed,
            }
        } else if result::flag(result, "skipped") {
            Status::Skipped
        } else if result::flag(result, "changed") {
            Status::Changed
        } else {
            Status::Ok
        }
    }

    /// Returns the first condition of `when` that is false.
    pub(in crate::engine) fn false_condition(
        &self,
        scope: &Arc<dyn Scope>,
    ) -> Result<Option<Json>, Failure> {
        for condition in &self.task.keywords.when {
            let held = self.services.templar().condition(condition, scope);
            if !held.map_err(|error| Failure::from(error).with(invocation::ENDS_LOOP, true))? {
                return Ok(Some(condition.to_json()));
            }
        }
        Ok(None)
    }

    async fn run_item(
        &self,
        scope: &TaskScope,
        item: Option<Item<'_>>,
        key: Option<&Key>,
        no_log: bool,
    ) -> ItemOutcome {
        let mut outcome = ItemOutcome::default();
        let target = self.delegate_name(scope);
        let scope = &self.with_delegate(scope, target.as_deref());
        let dynamic: Arc<dyn Scope> = Arc::new(scope.clone());
        let condition = match self.empty_delegate_error(&dynamic) {
            Some(failure) => Err(failure),
            None => self.false_condition(&dynamic),
        };
        match condition {
            Ok(None) => {}
            Ok(Some(condition)) => {
                outcome.result = result::skipped(&condition);
                return outcome;
            }
            Err(failure) => {
                outcome.delegated_to = self.task.keywords.delegate_to.as_ref().map(source_text);
                outcome.result = result::from_failure(failure);
                return outcome;
            }
        }
        outcome.delegated_to = target;
        if let Err(failure) = self.invoke(scope, &dynamic, item, key, no_log, &mut outcome).await {
            outcome.result = result::from_failure(failure);
        }
        if result::flag(&outcome.result, "unreachable") {
            outcome.address = None;
        }
        outcome
    }

    /// Sets the host that the task is delegated to, unless it is set already. A name that cannot be
    /// rendered is shown as it is written.
    fn set_delegate(
        &self,
        scope: &Arc<dyn Scope>,
        outcome: &mut ItemOutcome,
    ) -> Result<(), Failure> {
        let Some(node) = &self.task.keywords.delegate_to else { return Ok(()) };
        if outcome.delegated_to.is_some() {
            return Ok(());
        }
        outcome.delegated_to = Some(source_text(node));
        outcome.delegated_to = render_string(self.services.templar(), node, scope)?;
        Ok(())
    }

    /// Returns the variables of the host that the task runs on.
    fn target_scope(&self, scope: &Arc<dyn Scope>, outcome: &ItemOutcome) -> Arc<dyn Scope> {
        match &outcome.delegated_to {
            Some(target) => Arc::new(self.host_scope(target)),
            None => scope.clone(),
        }
    }

    /// Returns the variables of the task on another host.
    fn host_scope(&self, target: &str) -> TaskScope {
        match &self.delegation {
            Some((vars, layers)) => self.services.manager.task_scope(target, vars, layers),
            None => self.services.host_scope(target),
        }
    }

    /// Returns the error for an empty name in `delegate_to`, which fails a task even if its
    /// condition is false. `omit` is not an error.
    fn empty_delegate_error(&self, scope: &Arc<dyn Scope>) -> Option<Failure> {
        let node = self.task.keywords.delegate_to.as_ref()?;
        let value = render_value(self.services.templar(), node, scope).ok()?;
        let is_null = value.is_none() && node.as_str().is_some();
        (is_null || value.as_str().is_some_and(|name| name.trim().is_empty())).then(|| {
            let written = source_text(node);
            Failure::new(format!("Empty hostname produced from delegate_to: \"{written}\""))
        })
    }

    /// Returns the host that the task is delegated to. The name is rendered only once, because it
    /// may be random. If it cannot be rendered yet, the error is reported when the task is about to
    /// run.
    fn delegate_name(&self, scope: &TaskScope) -> Option<String> {
        let node = self.task.keywords.delegate_to.as_ref()?;
        let dynamic: Arc<dyn Scope> = Arc::new(scope.clone());
        render_string(self.services.templar(), node, &dynamic).ok().flatten()
    }

    /// Adds `ansible_delegated_vars`, the variables of the host that the task is delegated to.
    fn with_delegate(&self, scope: &TaskScope, target: Option<&str>) -> TaskScope {
        match target {
            Some(target) => scope.delegated(self.host_scope(target)),
            None => scope.clone(),
        }
    }

    async fn invoke(
        &self,
        scope: &TaskScope,
        dynamic: &Arc<dyn Scope>,
        item: Option<Item<'_>>,
        key: Option<&Key>,
        no_log: bool,
        outcome: &mut ItemOutcome,
    ) -> Result<(), Failure> {
        let templar = self.services.templar();
        if self.info.is_bookkeeping {
            self.services.events.emit(Event::TaskNeeded { task: self.info.clone() });
        }
        self.check_keywords(dynamic)
            .and_then(|()| self.set_delegate(dynamic, outcome))
            .map_err(|failure| failure.with(invocation::ENDS_LOOP, true))?;
        outcome.notifications = self.notifications(dynamic)?;
        let target_scope = self.target_scope(dynamic, outcome);
        let mut invocation =
            Invocation::new(self.services, self.task, templar, dynamic, &target_scope)?;
        if let Invocation::Include(target) = &invocation {
            let is_item = item.is_some();
            outcome.include = Some(Include {
                target: target.clone(),
                locals: item.as_ref().map(|item| item.locals.clone()).unwrap_or_default(),
                item: None,
                no_log: self.no_log(dynamic),
            });
            outcome.result = include_result(target, is_item);
            return Ok(());
        }
        let mut context = self.context(dynamic, outcome)?;
        if let Invocation::Action { rendered, .. } = &invocation {
            context.rendered = rendered.clone();
        }
        context.span = Some(self.task.span.clone());
        let supervisor = self.services.settings.supervisor_of(self.task.span.path());
        context.supervised = supervisor.map(|_| scope.clone());
        context.is_of_user = self.directory.is_some();
        extension::prepare_task(&mut invocation, &mut context).await?;
        self.ask_supervisor(&invocation, &context, scope)?;
        self.lock(&invocation, &context).await?;
        self.record_begin(key, &invocation, no_log).await?;
        outcome.result = self.run_attempts(&invocation, &mut context, scope, outcome).await?;
        outcome.effects = context.take_effects();
        versions::keep_templates(templar, self.task, &mut outcome.effects, dynamic);
        outcome.milestones = context.take_milestones();
        context.session.extension.record_milestones(&outcome.milestones);
        Ok(())
    }

    /// Takes the lock before a module that declares it.
    async fn lock(&self, invocation: &Invocation, context: &Context) -> Result<(), Failure> {
        let (module, arguments) = match invocation {
            Invocation::Module { spec, arguments } => (spec.declaration, arguments),
            Invocation::Action { spec, arguments, .. } => (spec.declaration, arguments),
            _ => return Ok(()),
        };
        if context.check || !module.locking.is_taken_before(arguments) {
            return Ok(());
        }
        tokio::select! {
            locked = context.session.extension.lock(&module, context) => locked,
            () = self.services.interrupt.wait() => Err(actions::interrupted(Interruption::User)),
        }
    }
}
