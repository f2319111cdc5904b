//! Runs a play on one batch of its hosts: sections, roles and tasks in lockstep.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use futures::StreamExt;
use futures::future::{FutureExt, LocalBoxFuture};

use super::batch_hosts::{BatchHosts, End};
use super::debugger;
use super::facts;
use super::handlers::{Flush, Handlers};
use super::meta;
use super::outcome::Failures;
use super::roles::Roles;
use super::run::{Run, Stop};
use super::scopes::search_path;
use super::start_at::TaskPattern;
use super::stepping::Step;
use super::strategy::{self, Strategy};
use super::task_info::task_info;
use crate::engine::result;
use crate::engine::task::keywords::{BooleanKeyword, RUN_ONCE, render_number};
use crate::engine::task::{HostTask, TaskOutcome};
use crate::events::{Delegate, Event, HostResult, Status, TaskInfo};
use crate::journal::Key;
use crate::playbook::Tasks;
use crate::playbook::{Item, Play, Role, RoleTasks, Task};
use crate::source::Node;
use crate::template::Scope;
use crate::vars::{HostList, Layer};
use kup_host::module_utils::Repeat;

/// A play that is running.
pub(super) struct ActivePlay<'a> {
    pub run: &'a Run,
    pub play: &'a Play,
    /// Name with rendered templates.
    pub name: String,
    /// Hosts of all batches. The keyword `order` does not apply to them.
    pub hosts: HostList,
    /// The same hosts in the order of their batches.
    pub run_order: HostList,
    /// The answers to `vars_prompt`.
    pub answers: Arc<Layer>,
    pub strategy: Strategy,
}

/// A play on one batch of its hosts.
pub(super) struct Batch<'a> {
    pub run: &'a Run,
    pub play: &'a Play,
    pub active_play: &'a ActivePlay<'a>,
    pub hosts: BatchHosts,
    pub handlers: Handlers,
    pub roles: Roles,
    /// Play vars and vars_files of each host; highest precedence first.
    pub layers: HashMap<String, Vec<Arc<Layer>>>,
    /// The hosts of the whole batch, also where each host has a batch of its own.
    pub batch_hosts: HostList,
    /// The host runs the play independently of others (strategies `free` and `host_pinned`).
    pub independent: bool,
    /// `--start-at-task`: tasks before this one are skipped.
    pub first_task: Option<TaskPattern>,
    /// With `--step`, the user skipped the last task.
    pub step_skipped: bool,
    /// Hosts that repeat the current block, because the run was resumed.
    pub repeating: HashSet<String>,
}

/// Position of a list of tasks in the play: the blocks, includes and role around it.
#[derive(Clone, Default)]
pub(super) struct Position {
    /// A `rescue` section of an enclosing block handles failures.
    pub rescuable: bool,
    /// An `always` section of an enclosing block is still to run.
    pub has_always: bool,
    /// Variables of the enclosing includes; highest precedence first.
    pub includes: Vec<Arc<Layer>>,
    /// Role that the tasks belong to.
    pub role: Option<Arc<Role>>,
    /// The tasks are handlers, whose notifications run in the same flush.
    pub in_handler: bool,
}

impl Position {
    pub(super) fn role_name(&self) -> &str {
        self.role.as_ref().map_or("", |role| &role.body.name)
    }
}

impl<'a> Batch<'a> {
    /// Creates a batch. `size` is the number of hosts that it would have if earlier plays had lost
    /// none.
    pub(super) fn new(
        active_play: &'a ActivePlay<'a>,
        hosts: Vec<String>,
        size: usize,
        first_task: Option<TaskPattern>,
    ) -> Result<Self, Stop> {
        let ActivePlay { run, play, .. } = *active_play;
        let mut batch = Self {
            run,
            play,
            active_play,
            batch_hosts: HostList::new(&hosts),
            hosts: BatchHosts::new(hosts, size),
            handlers: Handlers::new(play),
            roles: Roles::new(&play.roles),
            layers: HashMap::new(),
            independent: false,
            first_task,
            step_skipped: false,
            repeating: HashSet::new(),
        };
        batch.read_vars_files(batch.hosts.names.clone(), false)?;
        Ok(batch)
    }

    /// Returns a batch with only this host.
    pub(super) fn for_host(&self, host: &str) -> Self {
        let layers = self.layers.get(host).map(|layers| (host.to_owned(), layers.clone()));
        Self {
            run: self.run,
            play: self.play,
            active_play: self.active_play,
            hosts: self.hosts.single(host),
            handlers: Handlers::new(self.play),
            roles: self.roles.without_progress(),
            layers: layers.into_iter().collect(),
            batch_hosts: self.batch_hosts.clone(),
            independent: true,
            first_task: self.first_task.clone(),
            step_skipped: false,
            repeating: HashSet::new(),
        }
    }

    /// Gathers facts, and runs the sections of the play.
    pub(super) async fn run_sections(&mut self) -> Result<(), Stop> {
        facts::gather(self).await?;
        for items in [&self.play.pre_tasks, &self.play.tasks, &self.play.post_tasks] {
            self.run_section(items).await?;
        }
        Ok(())
    }

    /// Runs a section of the play (pre_tasks, tasks, post_tasks) and the handlers that it notified.
    async fn run_section(&mut self, items: &[Item]) -> Result<(), Stop> {
        let hosts = self.hosts.active();
        self.hosts.beyond_rescue.clear();
        self.run_items(items, hosts, Position::default()).await?;
        let hosts = self.hosts.names.clone();
        self.flush_handlers(&hosts, Flush::EndOfSection).await
    }

    /// Runs tasks, blocks and roles. The future is boxed, because blocks contain items.
    pub(super) fn run_items<'b>(
        &'b mut self,
        items: &'b [Item],
        hosts: Vec<String>,
        position: Position,
    ) -> LocalBoxFuture<'b, Result<(), Stop>> {
        async move {
            for item in items {
                let active: Vec<_> = hosts
                    .iter()
                    .filter(|host| {
                        self.hosts.is_active(host)
                            && !self.roles.has_ended(host, position.role.as_deref())
                    })
                    .cloned()
                    .collect();
                if active.is_empty() {
                    break;
                }
                match item {
                    Item::Task(task) => self.run_task(task, active, &position).await?,
                    Item::Block(block) => self.run_block(block, active, &position).await?,
                    Item::Role(tasks) => self.run_role(tasks, active, &position).await?,
                }
            }
            Ok(())
        }
        .boxed_local()
    }

    /// Runs the tasks of a role and of its dependencies.
    async fn run_role(
        &mut self,
        tasks: &RoleTasks,
        hosts: Vec<String>,
        position: &Position,
    ) -> Result<(), Stop> {
        let role = &tasks.role;
        self.roles.enter(role);
        let mut inner = Position { role: Some(role.clone()), ..position.clone() };
        if let Some(parameters) = role.includer_parameters().filter(|_| role.from_include) {
            inner.includes.insert(0, parameters);
        }
        self.run_items(&tasks.items, hosts.clone(), inner).await?;
        for host in hosts.iter().filter(|host| self.hosts.is_active(host)) {
            self.roles.complete(role, host);
        }
        Ok(())
    }

    /// Returns whether all conditions hold.
    pub(super) fn are_true(
        &self,
        conditions: &[Node],
        scope: &Arc<dyn Scope>,
    ) -> Result<bool, Stop> {
        for condition in conditions {
            let held = self.run.services.templar().condition(condition, scope);
            if !held.map_err(|error| Stop::Error(error.to_string()))? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns whether the condition of the play's import is false for all hosts, so that it would skip every task.
    pub(super) fn is_skipped(&self) -> bool {
        let conditions = &self.play.keywords.when;
        let task = self.play.tasks.iter().flat_map(|item| item.tasks(Tasks::All)).next();
        let Some(task) = task.filter(|_| !conditions.is_empty()) else { return false };
        let vars = self.vars();
        self.hosts.names.iter().all(|host| {
            let scope: Arc<dyn Scope> =
                Arc::new(self.scope_with(host, task, &Position::default(), &vars));
            // A task reports the error.
            matches!(self.are_true(conditions, &scope), Ok(false))
        })
    }

    /// Runs a task on its hosts, if its tags are selected. The future is boxed, because includes
    /// contain tasks.
    pub(super) fn run_task<'b>(
        &'b mut self,
        task: &'b Task,
        hosts: Vec<String>,
        position: &'b Position,
    ) -> LocalBoxFuture<'b, Result<(), Stop>> {
        self.run_unboxed(task, hosts, position).boxed_local()
    }

    async fn run_unboxed(
        &mut self,
        task: &Task,
        mut hosts: Vec<String>,
        position: &Position,
    ) -> Result<(), Stop> {
        if self.run.services.interrupt.is_requested() {
            return Err(Stop::Interrupted);
        }
        // Only a role's own tasks are left out: its dependencies and imports may allow duplicates.
        if let Some(role) =
            task.role.as_ref().filter(|role| !role.allow_duplicates && !task.handler)
        {
            hosts = self.roles.without_completed(role, hosts);
            if hosts.is_empty() {
                return Ok(());
            }
        }
        // Notified handlers run regardless of the selected tags.
        if !task.handler && !self.selects(task, position) {
            return Ok(());
        }
        if let Some(first_task) = &self.first_task {
            if !first_task.matches(task) {
                return Ok(());
            }
            self.first_task = None;
        }
        let Some(first) = hosts.first().cloned() else {
            return Ok(());
        };
        let scope: Arc<dyn Scope> = Arc::new(self.scope(&first, task, position));
        let info = Arc::new(task_info(&self.run.services, task, &scope));
        self.warn_about_variables(task);
        if let Some(action) = task.meta {
            return meta::run(self, task, action, &hosts, position).await;
        }
        // Independent hosts each run tasks with `run_once`, as in Ansible.
        if self.independent {
            strategy::warn_about_keywords(&self.run.services, task, &scope);
        }
        let run_once = !self.independent
            && (self.boolean_keyword(RUN_ONCE, task, &scope) == Some(true)
                || self.run.services.catalogue.is_run_once(&task.module));
        let at_include = if task.is_include() { hosts.clone() } else { Vec::new() };
        if run_once {
            let retired = self.run.services.session.hosts.retired();
            let first = hosts.iter().position(|host| !retired.contains(host)).unwrap_or(0);
            hosts = vec![hosts.swap_remove(first)];
        }
        match self.run.stepping.ask(&self.run.services.events, &info).await? {
            Step::Run => {}
            Step::Skip => {
                self.step_skipped = true;
                return Ok(());
            }
            Step::End => {
                self.hosts.end(End::Run);
                return Ok(());
            }
        }
        if !self.independent {
            self.run.services.emit_task(&info, hosts.len());
        }
        let finished = self.run_on_hosts(task, &info, hosts, position, &scope, run_once).await?;
        // The scope shares the variables of its host, which each new one would copy. Only a failure needs it again.
        let has_failed =
            |it: &TaskOutcome| matches!(it.status, Status::Failed | Status::Unreachable);
        let scope = finished.iter().any(has_failed).then_some(scope);
        let mut includes = Vec::new();
        let mut failures = Failures::default();
        for outcome in finished {
            let mut outcome = debugger::run(self, task, &info, outcome, position, run_once).await?;
            match outcome.status {
                Status::Failed => failures.failed.push(outcome.host.clone()),
                Status::Unreachable => failures.unreachable.push(outcome.host.clone()),
                _ => {}
            }
            let wanted = std::mem::take(&mut outcome.includes);
            let targets =
                if run_once { self.run_once_targets() } else { vec![outcome.host.clone()] };
            if !wanted.is_empty() {
                includes.push((vec![outcome.host.clone()], wanted));
            }
            self.apply_outcome(task, &outcome, &targets, position)?;
        }
        if !failures.failed.is_empty() || !failures.unreachable.is_empty() {
            // The debugger may have run the task again.
            let scope = scope.unwrap_or_else(|| Arc::new(self.scope(&first, task, position)));
            self.apply_failures(task, &failures, run_once, &scope)?;
        }
        self.run_includes(task, includes, at_include, position).await
    }

    /// Returns true if the user has selected the task by its tags. They can use the variables and
    /// the items of the includes around it, but not those of a host.
    pub(super) fn selects(&self, task: &Task, position: &Position) -> bool {
        match position.includes.is_empty() {
            true => self.run.selects(self.play, task),
            false => self.run.selects_in(task, || self.hostless_scope(task, position)),
        }
    }

    /// Returns the hosts that receive the variables of a task with `run_once`: all hosts of the
    /// batch, including failed ones, as in Ansible.
    fn run_once_targets(&self) -> Vec<String> {
        let all = self.batch_hosts.names();
        all.filter(|host| !self.hosts.states.get(host).is_unreachable())
            .map(str::to_owned)
            .collect()
    }

    /// Runs the task on the hosts, limited by the number of forks and `throttle`. Results are
    /// reported as they arrive.
    pub(super) async fn run_on_hosts(
        &mut self,
        task: &Task,
        info: &Arc<TaskInfo>,
        hosts: Vec<String>,
        position: &Position,
        scope: &Arc<dyn Scope>,
        run_once: bool,
    ) -> Result<Vec<TaskOutcome>, Stop> {
        let settings = &self.run.services.settings;
        let is_filled = settings.fills_batches && !self.play.serial.is_empty() && !self.independent;
        let mut forks = if is_filled { super::CONNECTIONS } else { settings.forks };
        let mut limit = None;
        let mut wrong = RUN_ONCE.value(self.run.services.templar(), &task.keywords, scope).err();
        if let Some(node) = &task.keywords.throttle {
            let throttle = render_number(self.run.services.templar(), node, scope, "throttle");
            let throttle = throttle.unwrap_or_else(|failure| {
                wrong = Some(failure);
                1.0
            }) as usize;
            if throttle > 0 {
                forks = forks.min(throttle);
                limit = Some(self.run.throttle(&info.path, throttle));
            }
        }
        let search = search_path(&self.run.services.settings, self.play, task);
        let vars = self.vars();
        let jobs: Vec<_> = hosts
            .iter()
            .map(|host| HostTask {
                services: &self.run.services,
                task,
                info: info.clone(),
                scope: self.scope_with(host, task, position, &vars),
                delegation: task
                    .keywords
                    .delegate_to
                    .as_ref()
                    .map(|_| (vars.clone(), self.task_layers(host, task, position))),
                search: search.clone(),
                directory: self.run.services.settings.local_directory(self.play),
                independent: self.independent,
                throttle: limit.clone(),
                forks: (!is_filled).then_some(&self.run.services.slots),
                keyword_error: wrong.clone(),
                // A task with `run_once` is recorded for all hosts, because any of them may have
                // run it.
                key: self.next_key(if run_once { "*" } else { host }, task),
                repeat: self.repeating.contains(host) || run_once && !self.repeating.is_empty(),
                is_run_once: run_once,
            })
            .collect();
        let mut running = futures::stream::iter(jobs.into_iter().map(HostTask::run))
            .buffer_unordered(forks.max(1));
        let mut finished = Vec::with_capacity(hosts.len());
        while let Some(outcome) = running.next().await {
            // A host has no outcome if the run was interrupted before its task, or during a long template.
            let Some(outcome) = outcome else { continue };
            let extension = &self.run.services.session.extension;
            if outcome.status == Status::Changed {
                extension.record_change();
            }
            if let Some(text) = extension.refusal() {
                // Ends the run with the exit code of a run that cannot start.
                return Err(Stop::Parse(text));
            }
            self.report(info, &outcome, position);
            finished.push(outcome);
        }
        drop(running);
        // Results are applied in the order of the inventory, not in that of their arrival.
        let order: HashMap<&str, usize> =
            hosts.iter().enumerate().map(|(index, host)| (host.as_str(), index)).collect();
        finished.sort_by_key(|outcome| order.get(outcome.host.as_str()).copied());
        Ok(finished)
    }

    pub(super) fn report(&self, info: &Arc<TaskInfo>, outcome: &TaskOutcome, position: &Position) {
        self.run.services.recorder.record_status(
            outcome.key.as_ref(),
            info,
            outcome.status,
            position.rescuable,
        );
        if outcome.resumed {
            self.run.services.events.emit(Event::AlreadyDone);
            return;
        }
        let includes = !outcome.includes.is_empty() && outcome.status == Status::Ok;
        if self.independent && !includes {
            self.run.services.emit_task_if_new(info);
        }
        let hidden = outcome.no_log || result::is_secret(&outcome.result);
        let result =
            if hidden { result::censored(&outcome.result) } else { outcome.result.clone() };
        if outcome.key.is_none() && outcome.status == Status::Failed && !position.rescuable {
            self.run.services.recorder.note_failure(info, &outcome.host, &result);
        }
        let host_result = HostResult {
            task: info.clone(),
            host: outcome.host.clone(),
            delegated_to: outcome.delegated_to.clone().map(|name| {
                let address = outcome.address.clone();
                Delegate { name, address }
            }),
            status: outcome.status,
            item: None,
            rescued: position.rescuable,
            result,
            milestones: if hidden { Vec::new() } else { outcome.milestones.clone() },
            duration: outcome.duration,
        };
        self.run.services.events.emit(if includes {
            Event::IncludeFinished(host_result)
        } else {
            Event::HostFinished(host_result)
        });
    }

    /// Returns the journal key for the next run of a task on a host; None if the task is not recorded.
    fn next_key(&self, host: &str, task: &Task) -> Option<Key> {
        let services = &self.run.services;
        (task.declaration.repeat != Repeat::InRun)
            .then(|| services.recorder.next_key(host, &task.span))?
    }

    /// Returns the value of a boolean keyword; None if it is not set or cannot be evaluated.
    pub(super) fn boolean_keyword(
        &self,
        switch: BooleanKeyword,
        task: &Task,
        scope: &Arc<dyn Scope>,
    ) -> Option<bool> {
        switch.value(self.run.services.templar(), &task.keywords, scope).ok().flatten()
    }
}
