//! Attempts of a task on a host: `until`, `retries`, `changed_when` and `failed_when`.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value as Json, json};

use super::invocation::{self, Invocation};
use super::keywords::render_number;
use super::{HostTask, ItemOutcome, extension};
use crate::actions::{Context, Effect, Failure};
use crate::engine::result::{self, Result as TaskResult};
use crate::events::{Delegate, Event, PARTIAL};
use crate::source::Node;
use crate::template::{self, Scope, Variable};
use crate::vars::{Layer, TaskScope};

impl HostTask<'_> {
    /// Runs the task until `until` is true or no retries are left.
    pub(super) async fn run_attempts(
        &self,
        invocation: &Invocation,
        context: &mut Context,
        scope: &TaskScope,
        outcome: &ItemOutcome,
    ) -> Result<TaskResult, Failure> {
        let templar = self.services.templar();
        let variables = context.scope.clone();
        let number = |node: &Option<Node>, default: f64, keyword: &str| match node {
            Some(node) => render_number(templar, node, &variables, keyword),
            None => Ok(default),
        };
        let retries = match self.task.is_retried() {
            true => number(&self.task.retries, 3.0, "retries")?.max(0.0) as u64,
            false => 0,
        };
        if retries == 0 {
            let result = self.attempt(invocation, context, scope).await;
            return self.apply_conditions(result, scope);
        }
        let mut delay = number(&self.task.delay, 5.0, "delay")?;
        if delay < 0.0 {
            // As in Ansible.
            delay = 1.0;
        }
        let mut is_partial = false;
        for attempt in 1..=retries.saturating_add(1) {
            let mut raw = self.attempt(invocation, context, scope).await;
            is_partial |= result::flag(&raw, PARTIAL);
            if is_partial {
                raw.insert(PARTIAL.to_owned(), json!(true));
            }
            raw.insert("attempts".to_owned(), json!(attempt));
            let mut result = self.apply_conditions(raw, scope)?;
            if result::flag(&result, "unreachable") {
                result.shift_remove("attempts");
                return Ok(result);
            }
            if self.evaluate_until(&result, scope)? {
                return Ok(result);
            }
            if attempt > retries || self.services.interrupt.is_requested() {
                return Ok(final_result(result, attempt.min(retries)));
            }
            let hidden = self.no_log(&context.scope) || result::is_secret(&result);
            let mut shown = if hidden { result::censored(&result) } else { result.clone() };
            shown.insert("retries".to_owned(), json!(retries.saturating_add(1)));
            self.services.events.emit(Event::Retrying {
                host: context.host.clone(),
                delegated_to: outcome.delegate().map(|to| Delegate { address: None, ..to }),
                task: self.info.clone(),
                left: retries.saturating_add(1) - attempt,
                result: shown,
            });
            self.sleep(delay).await;
            if self.services.interrupt.is_requested() {
                return Ok(final_result(result, attempt));
            }
        }
        Err(Failure::new("the task was never tried"))
    }

    async fn attempt(
        &self,
        invocation: &Invocation,
        context: &mut Context,
        scope: &TaskScope,
    ) -> TaskResult {
        if let Some(result) = invocation::check_mode_skip(invocation, context) {
            return result;
        }
        if let Err(error) = extension::prepare_attempt(invocation, context).await {
            return invocation::task_result(invocation, Err(error));
        }
        let mut result = match self.async_options(context) {
            Ok(Some(options)) => self.run_async(&options, invocation, context).await,
            Ok(None) => {
                let result = match invocation {
                    Invocation::Plugin(plugin) => Box::pin(self.run_plugin(plugin, context)).await,
                    _ => invocation::run(invocation, context, &self.services.interrupt).await,
                };
                self.apply_inventory_changes(context, result)
            }
            Err(failure) => result::from_failure(failure),
        };
        result::set_failed(&mut result);
        match self.tell_supervisor(invocation, context, scope, &result) {
            Ok(()) => result,
            Err(failure) => result::from_failure(failure),
        }
    }

    /// Applies changes of the inventory immediately, because the result shows whether they changed
    /// it.
    fn apply_inventory_changes(&self, context: &Context, mut result: TaskResult) -> TaskResult {
        let manager = &self.services.manager;
        for effect in context.take_effects() {
            let odd_names = || manager.inventory().odd_group_names();
            let odd_before = match &effect {
                Effect::AddHost { .. } | Effect::GroupBy { .. } => odd_names(),
                _ => None,
            };
            let done = match &effect {
                Effect::AddHost { name, groups, variables } => manager
                    .change_inventory(|hosts| hosts.add_host(name, groups, variables.clone())),
                Effect::GroupBy { group, parents } => manager
                    .change_inventory(|hosts| hosts.add_to_group(&context.host, group, parents)),
                Effect::Included(_)
                | Effect::Variables(_)
                | Effect::Facts(_)
                | Effect::Chosen(_)
                | Effect::State(_)
                | Effect::Fact(_) => {
                    context.effect(effect);
                    continue;
                }
            };
            match done {
                Ok(changed) => drop(result.insert("changed".to_owned(), json!(changed))),
                Err(error) => return result::from_failure(Failure::new(error.to_string())),
            }
            if let Some(text) = odd_names().filter(|text| odd_before.as_ref() != Some(text)) {
                self.services.warn(text);
            }
        }
        result
    }

    fn evaluate_until(&self, result: &TaskResult, scope: &TaskScope) -> Result<bool, Failure> {
        if self.task.until.is_empty() {
            return Ok(!result::flag(result, "failed"));
        }
        self.evaluate_all(&self.task.until, &self.with_result(scope, result))
    }

    /// Applies `changed_when` and `failed_when`.
    pub(super) fn apply_conditions(
        &self,
        mut result: TaskResult,
        scope: &TaskScope,
    ) -> Result<TaskResult, Failure> {
        if result::flag(&result, "unreachable") || result::flag(&result, "skipped") {
            return Ok(result);
        }
        if !self.task.changed_when.is_empty() {
            match self.evaluate_all(&self.task.changed_when, &self.with_result(scope, &result)) {
                Ok(changed) => drop(result.insert("changed".to_owned(), json!(changed))),
                Err(failure) => {
                    result.insert("failed".to_owned(), json!(true));
                    result.insert("changed_when_result".to_owned(), json!(failure.to_string()));
                }
            }
        }
        if !self.task.failed_when.is_empty() {
            match self.evaluate_all(&self.task.failed_when, &self.with_result(scope, &result)) {
                Ok(failed) => {
                    result.insert("failed".to_owned(), json!(failed));
                    result.insert("failed_when_result".to_owned(), json!(failed));
                }
                // The module's own result stays visible.
                Err(failure) => {
                    result.insert("failed".to_owned(), json!(true));
                    result.insert("failed_when_result".to_owned(), json!(failure.to_string()));
                }
            }
        }
        Ok(result)
    }

    pub(super) fn with_result(&self, scope: &TaskScope, result: &TaskResult) -> Arc<dyn Scope> {
        let mut locals = Layer::new();
        if let Some(name) = &self.task.register {
            let value = result::to_variable(result);
            locals.insert(name.clone(), Variable::Data(value));
        }
        locals.extend(self.new_variables(result));
        Arc::new(scope.with_locals(locals))
    }

    /// Returns the variables that a result defines, for the conditions that evaluate it: variables,
    /// and facts under their injected names. `ansible_facts` itself still has its previous value,
    /// as in Ansible.
    fn new_variables(&self, result: &TaskResult) -> Layer {
        let quirks = self.task.declaration.quirks;
        let is_seen = quirks.sets_variables || self.services.manager.run().inject_facts;
        let found = result.get("ansible_facts").and_then(Json::as_object).into_iter().flatten();
        let found = found.filter(|_| is_seen && !quirks.displays);
        found
            .map(|(name, fact)| (name.clone(), Variable::Data(template::from_json(fact))))
            .collect()
    }

    pub(super) fn evaluate_all(
        &self,
        conditions: &[Node],
        scope: &Arc<dyn Scope>,
    ) -> Result<bool, Failure> {
        for condition in conditions {
            if !self.services.templar().condition(condition, scope).map_err(Failure::from)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(super) async fn sleep(&self, seconds: f64) {
        let Ok(duration) = Duration::try_from_secs_f64(seconds) else {
            return;
        };
        tokio::select! {
            () = tokio::time::sleep(duration) => {}
            () = self.services.interrupt.wait() => {}
        }
    }
}

/// Returns the last result of a task whose `until` never became true.
fn final_result(mut result: TaskResult, attempts: u64) -> TaskResult {
    result.insert("attempts".to_owned(), json!(attempts));
    result.insert("failed".to_owned(), json!(true));
    result
}
