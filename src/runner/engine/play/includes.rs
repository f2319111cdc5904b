//! `include_tasks` and `include_role`: loads files and roles when the task runs.

use std::collections::HashSet;
use std::sync::Arc;

use serde_json::json;

use super::batch::{Batch, Position};
use super::include_loader::IncludeLoader;
use super::outcome::Failures;
use super::run::Stop;
use super::task_info::task_info;
use crate::actions::Failure;
use crate::engine::result;
use crate::engine::task::invocation::Target;
use crate::engine::task::{Include, TaskOutcome};
use crate::events::{EXPLANATION, Event, Status};
use crate::playbook::{IncludedContent, Task};
use crate::source::Error;
use crate::template::Scope;

/// Maximum depth of nested includes. A file may include itself until a condition is met, but not
/// deeper than this.
const MAX_LEVELS: usize = 300;

impl Batch<'_> {
    /// Runs the included files and roles. Hosts that include the same one run it together, and the others among `waiting`
    /// stay at the task.
    pub(super) async fn run_includes(
        &mut self,
        task: &Task,
        wanted: Vec<(Vec<String>, Vec<Include>)>,
        mut waiting: Vec<String>,
        position: &Position,
    ) -> Result<(), Stop> {
        let including: HashSet<_> = wanted.iter().flat_map(|(hosts, _)| hosts).collect();
        waiting.retain(|host| !including.contains(host));

        let mut groups: Vec<(Include, Vec<String>)> = Vec::new();
        for (hosts, includes) in wanted {
            for include in includes {
                // An item that occurs twice is included twice.
                let same = groups.iter_mut().find(|(other, members)| {
                    other.is_same_as(&include) && !hosts.iter().any(|host| members.contains(host))
                });
                match same {
                    Some((_, members)) => members.extend(hosts.iter().cloned()),
                    None => groups.push((include, hosts.clone())),
                }
            }
        }
        // All includes are loaded and reported before the first task of the first one runs.
        let loader = IncludeLoader { services: &self.run.services, play: self.play };
        let mut ready = Vec::new();
        for (include, hosts) in groups {
            // Each level adds at least one layer of variables.
            let loaded = match position.includes.len() {
                MAX_LEVELS.. => {
                    Err(task.span.error(format!("cannot nest more than {MAX_LEVELS} includes")))
                }
                _ => loader.load(task, &include),
            };
            match loaded {
                Ok((name, content)) => {
                    self.emit_include_task(task, &hosts, position);
                    self.emit_included(name, &include, &hosts);
                    ready.push((include, hosts, content));
                }
                Err(error)
                    if is_in_included_content(&error, task, &include.target)
                        && self.run.services.templar().settings().is_before_2_19() =>
                {
                    return Err(Stop::Parse(error.in_result()));
                }
                // If a file cannot be read, none of its tasks run. The play's handling of failures
                // still does, because a node may be drained.
                Err(error) => {
                    self.include_failed(task, &include.target, &hosts, error, position)?;
                }
            }
        }
        // If several includes define the same handler, the last one applies.
        let within = |include: &Include| {
            let mut inner = position.clone();
            // Variables of the include itself override those of its loop's item.
            inner.includes.insert(0, Arc::new(include.locals.clone()));
            let own = task.keywords.vars.iter().skip(task.outer.vars.len());
            own.for_each(|layer| inner.includes.insert(0, layer.clone()));
            inner
        };
        for (include, _, content) in &ready {
            self.handlers.add(&content.handlers, &within(include).includes);
            self.roles.add(&content.roles);
        }

        let failures_before = self.hosts.run_once_failures;
        for (include, hosts, content) in ready {
            self.run_include(within(&include), content, hosts).await?;
        }
        // For a host that waits, the innermost block is the one around the include.
        if task.is_in_block && self.hosts.run_once_failures > failures_before {
            self.hosts.beyond_rescue.extend(waiting);
        }
        Ok(())
    }

    /// Reports the include task if hosts run independently, because nothing has reported it yet.
    fn emit_include_task(&self, task: &Task, hosts: &[String], position: &Position) {
        if let Some(host) = hosts.first().filter(|_| self.independent) {
            let scope: Arc<dyn Scope> = Arc::new(self.scope(host, task, position));
            self.run.services.emit_task_if_new(&Arc::new(task_info(
                &self.run.services,
                task,
                &scope,
            )));
        }
    }

    fn emit_included(&self, file: String, include: &Include, hosts: &[String]) {
        let item = include.item.clone().map(|item| match include.no_log {
            true => "(censored due to no_log)".to_owned(),
            false => item,
        });
        self.run.services.events.emit(Event::Included { file, hosts: hosts.to_vec(), item });
        for host in hosts {
            self.run.recap.count(host, |stats| stats.ok += 1);
        }
    }

    async fn run_include(
        &mut self,
        position: Position,
        content: IncludedContent,
        hosts: Vec<String>,
    ) -> Result<(), Stop> {
        self.run_items(&content.items, hosts, position).await?;
        // The tasks of an include form a block of their own.
        self.hosts.beyond_rescue.clear();
        Ok(())
    }

    fn include_failed(
        &mut self,
        task: &Task,
        target: &Target,
        hosts: &[String],
        error: Error,
        position: &Position,
    ) -> Result<(), Stop> {
        for host in hosts {
            let scope: Arc<dyn Scope> = Arc::new(self.scope(host, task, position));
            let info = Arc::new(task_info(&self.run.services, task, &scope));
            let mut result = result::from_failure(Failure::new(""));
            result.insert("reason".to_owned(), json!(error.in_result()));
            result.shift_remove("msg");
            if let Some(file) = target.file() {
                result.insert("include".to_owned(), json!(file));
            }
            let explanation = match (&error.help, &error.span) {
                (Some(_), _) => Some(error.to_string()),
                (None, Some(_)) => Some(format!("ERROR! {}", error.in_result().trim_end())),
                (None, None) => None,
            };
            if let Some(text) = explanation {
                result.insert(EXPLANATION.to_owned(), json!(text));
            }
            let outcome = TaskOutcome::failed(host, result);
            self.report(&info, &outcome, position);
            self.count(task, &outcome, position);
        }
        let Some(first) = hosts.first() else {
            return Ok(());
        };
        let scope: Arc<dyn Scope> = Arc::new(self.scope(first, task, position));
        let failures = Failures { failed: hosts.to_vec(), ..Failures::default() };
        self.apply_failures(task, &failures, false, &scope)
    }
}

/// Returns whether the error is about the content of what a task includes, and not that it is missing.
fn is_in_included_content(error: &Error, task: &Task, target: &Target) -> bool {
    let is_in_role = target.file().is_none() && !error.is_missing_role;
    !error.refused
        && error.span.as_ref().is_some_and(|span| is_in_role || span.path() != task.span.path())
}

impl TaskOutcome {
    fn failed(host: &str, result: result::Result) -> Self {
        Self {
            host: host.to_owned(),
            status: Status::Failed,
            result,
            delegated_to: None,
            address: None,
            facts_host: None,
            effects: Vec::new(),
            milestones: Vec::new(),
            includes: Vec::new(),
            notifications: Vec::new(),
            no_log: false,
            key: None,
            resumed: false,
            duration: std::time::Duration::ZERO,
        }
    }
}
