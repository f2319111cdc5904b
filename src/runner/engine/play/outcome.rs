//! Applies the outcome of a task: variables, facts, notifications, counts, and the effects of failures on
//! other hosts.

use std::sync::Arc;

use serde_json::Value as Json;

use super::batch::{Batch, Position};
use super::run::Stop;
use crate::actions::Effect;
use crate::engine::result;
use crate::engine::task::TaskOutcome;
use crate::engine::task::fact_modules::GATHERED;
use crate::engine::task::failed_task::FailedTask;
use crate::engine::task::keywords::{ANY_ERRORS_FATAL, IGNORE_ERRORS, render_number};
use crate::events::{Event, Status};
use crate::playbook::{Statement, Task};
use crate::source::{Node, Yaml};
use crate::template::{self, Scope, Value, Variable};

/// Hosts on which a task failed, and hosts that it could not reach.
#[derive(Default)]
pub(super) struct Failures {
    pub failed: Vec<String>,
    pub unreachable: Vec<String>,
}

impl Batch<'_> {
    /// Applies the outcome of a task on a host; `targets` receive its variables and facts.
    pub(super) fn apply_outcome(
        &mut self,
        task: &Task,
        outcome: &TaskOutcome,
        targets: &[String],
        position: &Position,
    ) -> Result<(), Stop> {
        let manager = &self.run.services.manager;
        if let Some(name) = &task.register {
            self.run.warn_about_names(&[name]);
            let value = Variable::Data(result::to_variable(&outcome.result));
            for host in targets {
                manager.set(host, [(name.clone(), value.clone())]);
            }
        }
        let recipients = |delegated: &Option<String>| match delegated {
            Some(host) => vec![host.clone()],
            None => targets.to_vec(),
        };
        self.apply_facts(task, outcome, &recipients(&outcome.facts_host));
        let has_failed = result::has_failed(&outcome.result);
        let effects = outcome
            .effects
            .iter()
            .filter(|(_, effect)| !has_failed || matches!(effect, Effect::Fact(_)));
        for (delegated, effect) in effects {
            self.apply(task, effect, &recipients(delegated))?;
        }
        if outcome.status == Status::Changed && !outcome.notifications.is_empty() {
            self.notify(outcome, position)?;
        }
        self.run.recap.add_custom_stats(outcome);
        for text in self.run.services.templar().take_warnings() {
            self.run.services.warn(text);
        }
        let has_run = matches!(
            outcome.status,
            Status::Ok | Status::Changed | Status::Failed | Status::FailedIgnored
        );
        if let Some(role) = task.role.as_ref().filter(|_| has_run) {
            self.roles.begin(role, &outcome.host);
        }
        self.count(task, outcome, position);
        Ok(())
    }

    fn apply_facts(&self, task: &Task, outcome: &TaskOutcome, hosts: &[String]) {
        // `set_fact` and `include_vars` set their variables through effects. Facts of a failed task
        // are not stored, and some modules only display them.
        if task.declaration.quirks.displays
            || !outcome.effects.is_empty()
            || result::has_failed(&outcome.result)
        {
            return;
        }
        let Some(Json::Object(facts)) = outcome.result.get("ansible_facts") else {
            return;
        };
        let gathered = (task.statement() == Some(Statement::GatherFacts))
            .then(|| (GATHERED.to_owned(), Value::from(true)));
        for host in hosts {
            let facts = facts.iter().map(|(name, v)| (name.clone(), template::from_json(v)));
            self.add_facts(host, facts.chain(gathered.clone()));
        }
    }

    /// Adds facts of a host. A fact cache that cannot be written causes a warning.
    fn add_facts(&self, host: &str, facts: impl IntoIterator<Item = (String, Value)>) {
        let services = &self.run.services;
        if let Err(error) = services.manager.add_facts(host, facts) {
            services.warn(format!("cannot cache the facts of {host}: {error}"));
        }
    }

    fn apply(&self, task: &Task, effect: &Effect, targets: &[String]) -> Result<(), Stop> {
        let manager = &self.run.services.manager;
        match effect {
            Effect::Included(variables) => {
                self.run.warn_about_names(&names(variables));
                for host in targets {
                    manager.include(host, variables.iter().cloned());
                }
            }
            Effect::Variables(variables) => {
                self.run.warn_about_names(&names(variables));
                let variables = variables.iter().map(|(name, variable)| {
                    match (variable, encrypted(task, name)) {
                        (_, Some(node)) => (name.clone(), Variable::Source(Arc::new(node.clone()))),
                        (Variable::Data(value), _) => {
                            let value =
                                match self.run.services.templar().settings().is_before_2_19() {
                                    true => template::keep_strings(value.clone()),
                                    false => template::mark_fact_word(value.clone()),
                                };
                            (name.clone(), Variable::Data(value))
                        }
                        (Variable::Source(_), _) => (name.clone(), variable.clone()),
                    }
                });
                for host in targets {
                    manager.set(host, variables.clone());
                }
            }
            Effect::Facts(facts) => {
                for host in targets {
                    let facts = facts.iter().map(|(n, v)| (n.clone(), template::from_json(v)));
                    self.add_facts(host, facts);
                }
            }
            Effect::Chosen(variables) => manager.choose(variables),
            Effect::State(change) | Effect::Fact(change) => {
                let supervisor = self.run.services.settings.supervisor.as_ref();
                supervisor.map_or(Ok(()), |supervisor| supervisor.apply(change)).map_err(
                    |error| Stop::Error(format!("cannot restore the state of the run: {error}")),
                )?;
            }
            // Applied when the task ran, because they determine whether it changed something.
            Effect::AddHost { .. } | Effect::GroupBy { .. } => {}
        }
        Ok(())
    }

    /// Counts a result for the recap, and marks a failed host.
    pub(super) fn count(&mut self, task: &Task, outcome: &TaskOutcome, position: &Position) {
        let rescuable = position.rescuable;
        self.run.recap.count(&outcome.host, |stats| match outcome.status {
            // Includes are counted when they are loaded.
            Status::Ok if task.is_include() => {}
            Status::Ok => stats.ok += 1,
            Status::Changed => {
                stats.ok += 1;
                stats.changed += 1;
            }
            Status::Skipped => stats.skipped += 1,
            Status::Failed if rescuable => stats.rescued += 1,
            Status::Failed => stats.failed += 1,
            Status::FailedIgnored => {
                stats.ok += 1;
                stats.ignored += 1;
                if result::flag(&outcome.result, "changed") {
                    stats.changed += 1;
                }
            }
            Status::Unreachable => stats.unreachable += 1,
            Status::UnreachableIgnored => {
                stats.ok += 1;
                stats.ignored += 1;
            }
        });
        match outcome.status {
            Status::Failed => {
                self.hosts.fail(&outcome.host, position.rescuable);
                if position.rescuable {
                    self.set_failure_variables(task, outcome, position);
                }
                if !position.rescuable && !position.has_always {
                    self.hosts.exclude(&outcome.host);
                }
            }
            Status::Unreachable => {
                self.hosts.states.lose(&outcome.host);
            }
            Status::Skipped if outcome.is_retirement() => self.hosts.states.retire(&outcome.host),
            _ => {}
        }
    }

    /// Sets `ansible_failed_task` and `ansible_failed_result` for a `rescue` section.
    fn set_failure_variables(&self, task: &Task, outcome: &TaskOutcome, position: &Position) {
        let result = result::to_variable(&outcome.result);
        let failed = FailedTask {
            task,
            templar: self.run.services.templar().without_lookups(),
            scope: Arc::new(self.scope(&outcome.host, task, position)),
            no_log: outcome.no_log,
        };
        self.run.services.manager.set(
            &outcome.host,
            [
                ("ansible_failed_result".to_owned(), Variable::Data(result)),
                ("ansible_failed_task".to_owned(), Variable::Data(failed.value())),
            ],
        );
    }

    /// Applies the effects of failures on the other hosts of the batch.
    pub(super) fn apply_failures(
        &mut self,
        task: &Task,
        failures: &Failures,
        run_once: bool,
        scope: &Arc<dyn Scope>,
    ) -> Result<(), Stop> {
        if failures.failed.is_empty() && failures.unreachable.is_empty() {
            return Ok(());
        }
        let was_unreachable = |host: &&String| {
            self.hosts.states.get(host).is_unreachable() && !failures.unreachable.contains(*host)
        };
        let others = self
            .hosts
            .names
            .iter()
            .filter(|host| !was_unreachable(host) && !failures.failed.contains(host));
        let others: Vec<String> = others.cloned().collect();
        let settings = &self.run.services.settings;
        let default = settings.any_errors_fatal && settings.is_users_play(self.play);
        let fatal =
            run_once || self.boolean_keyword(ANY_ERRORS_FATAL, task, scope).unwrap_or(default);
        if fatal && self.boolean_keyword(IGNORE_ERRORS, task, scope) != Some(true) {
            // As in Ansible, a failed task with `run_once` fails the other hosts twice: they skip
            // the `rescue` section of the innermost block, or its `always` section if it has no
            // `rescue`. The tasks of a file or a role form a block of their own.
            if run_once && !failures.failed.is_empty() {
                self.hosts.run_once_failures += 1;
                if task.is_in_block || task.handler {
                    self.hosts.beyond_rescue.extend(others.iter().cloned());
                }
            }
            self.hosts.fail_all(others);
        }
        if let Some(limit) = self.max_fail_percentage(scope)?
            && self.hosts.apply_limit(limit)
        {
            self.run.services.events.emit(Event::NoMoreHosts);
        }
        Ok(())
    }

    fn max_fail_percentage(&self, scope: &Arc<dyn Scope>) -> Result<Option<f64>, Stop> {
        // Strategies with independent hosts ignore this keyword, as in Ansible.
        let node = self.play.max_fail_percentage.as_ref().filter(|_| !self.independent);
        node.map(|node| {
            render_number(self.run.services.templar(), node, scope, "max_fail_percentage")
                .map_err(Stop::from_failure)
        })
        .transpose()
    }

    /// Returns whether too many hosts were lost for another batch. Unreachable hosts count too,
    /// which they do not while the batch runs, as in Ansible.
    pub(super) fn prevents_next(&self, scope: &Arc<dyn Scope>) -> Result<bool, Stop> {
        let limit = self.max_fail_percentage(scope)?;
        Ok(limit.is_some_and(|limit| self.hosts.has_lost_more_than(limit)))
    }
}

fn names(variables: &[(String, Variable)]) -> Vec<&str> {
    variables.iter().map(|(name, _)| name.as_str()).collect()
}

/// Returns the argument of this name if it is written as `!vault`. A variable that is set to it stays encrypted.
fn encrypted<'a>(task: &'a Task, name: &str) -> Option<&'a Node> {
    task.arguments.as_ref()?.get(name).filter(|node| matches!(node.value, Yaml::Vault(_)))
}
