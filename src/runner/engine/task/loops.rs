//! Loops: `loop`, `with_…` and `loop_control`.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::{Value as Json, json};

use super::fact_modules::GATHERED;
use super::invocation::ENDS_LOOP;
use super::keywords::{DELEGATE_FACTS, render_number, render_value};
use super::{HostTask, Item, ItemOutcome, TaskOutcome, source_text, with_host};
use crate::actions::{Effect, Failure, LAST_ITEM};
use crate::engine::result::{self, Result as TaskResult};
use crate::events::{Event, HostResult, Status};
use crate::playbook::{Loop, LoopControl, Statement};
use crate::source::{Node, Yaml};
use crate::template::{
    self, Scope, Templar, TemplateError, Value, Variable, from_json, python_text,
};
use crate::vars::{Layer, TaskScope};

/// Variable that describes the loop if `loop_control` sets `extended`.
const EXTENDED: &str = "ansible_loop";

/// Returns the subdirectory in which Ansible also searches for files of a task, by the module's
/// name.
fn file_subdirectory(module: &str) -> &'static str {
    match module {
        name if name.contains("template") => "templates",
        name if name.contains("var") => "vars",
        _ => "files",
    }
}

/// Returns the rendered items of a loop of a task with this module.
pub(in crate::engine) fn items(
    templar: &Templar,
    looping: &Loop,
    module: &str,
    scope: &Arc<dyn Scope>,
) -> Result<Vec<Value>, Failure> {
    let value = match looping.kind.rsplit('.').next() {
        Some("first_found") => file_names(templar, &looping.node, scope)?,
        _ => render_value(templar, &looping.node, scope)?,
    };
    let is_template = looping.node.as_str().is_some_and(|text| templar.is_template(text));
    let written = match looping.kind.rsplit('.').next() {
        Some("loop" | "items" | "dict" | "list") if is_template => template::collection_in(&value),
        _ => None,
    };
    let mut value = written.unwrap_or(value);
    if looping.kind == "loop" {
        value = templar.render_nested(&looping.node, value, scope)?;
    }
    let list = |value: &Value| -> Option<Vec<Value>> {
        if value.is_undefined() || value.as_str().is_some() {
            return None;
        }
        match value.kind() {
            minijinja::value::ValueKind::Seq | minijinja::value::ValueKind::Iterable => {
                value.try_iter().ok().map(|items| items.map(to_list).collect())
            }
            _ => None,
        }
    };
    let refuse = |text: &str| Err(TemplateError::new(text).at(Some(&looping.node.span)).into());
    match looping.kind.as_str() {
        "loop" => list(&value).ok_or_else(|| {
            let text = format!(
                "Invalid data passed to 'loop', it requires a list, got this instead: {}. Hint: If \
                 you passed a list/dict of just one element, try adding wantlist=True to your \
                 lookup invocation or use q/query instead of lookup.",
                python_text(&value)
            );
            TemplateError::new(&text).at(Some(&looping.node.span)).into()
        }),
        "list" if value.kind() == minijinja::value::ValueKind::Map => {
            refuse("with_list expects a list")
        }
        "indexed_items" if value.kind() == minijinja::value::ValueKind::Map => {
            refuse("with_indexed_items expects a list")
        }
        // Rows are lists in loops, whatever type the lookup returns elsewhere.
        lookup => templar
            .loop_items(lookup, value, file_subdirectory(module), scope)
            .map(|items| items.into_iter().map(to_list).collect())
            .map_err(|error| Failure::from(error.at(Some(&looping.node.span)))),
    }
}

/// Renders the file names of `first_found`. A name with an undefined variable stays as it is
/// written, and so matches no file.
fn file_names(templar: &Templar, node: &Node, scope: &Arc<dyn Scope>) -> Result<Value, Failure> {
    let inner = |node: &Node| file_names(templar, node, scope);
    match &node.value {
        Yaml::Seq(items) => items.iter().map(inner).collect::<Result<Vec<_>, _>>().map(Value::from),
        Yaml::Map(entries) => {
            let entries = entries
                .iter()
                .map(|(key, value)| Ok((render_value(templar, key, scope)?, inner(value)?)));
            entries.collect::<Result<Vec<_>, Failure>>().map(Value::from_pairs)
        }
        _ => match templar.render(node, scope) {
            Err(error) if error.undefined => Ok(from_json(&node.to_json())),
            rendered => rendered.map_err(|error| Failure::new(error.to_string())),
        },
    }
}

fn to_list(item: Value) -> Value {
    if item.kind() != minijinja::value::ValueKind::Seq {
        return item;
    }
    item.try_iter().map(|cells| Value::from(cells.collect::<Vec<_>>())).unwrap_or(item)
}

/// Returns `loop_control` with rendered names of variables.
pub(in crate::engine) fn control(
    templar: &Templar,
    control: &LoopControl,
    scope: &Arc<dyn Scope>,
) -> LoopControl {
    let name = |name: &Option<String>| {
        let text = name.as_ref()?;
        if !templar.is_template(text) {
            return Some(text.clone());
        }
        let rendered = templar.render_text(text, None, scope).ok();
        Some(rendered.map_or_else(|| text.clone(), |value| python_text(&value)))
    };
    LoopControl {
        loop_var: name(&control.loop_var),
        index_var: name(&control.index_var),
        ..control.clone()
    }
}

/// Returns the name of the loop variable.
pub(in crate::engine) fn variable(control: &LoopControl) -> &str {
    control.loop_var.as_deref().unwrap_or("item")
}

/// Returns the variables of an item.
pub(in crate::engine) fn locals(control: &LoopControl, items: &[Value], index: usize) -> Layer {
    let mut layer = Layer::new();
    let mut set = |name: &str, value: Value| layer.insert(name.to_owned(), Variable::Data(value));
    let item = items.get(index).cloned().unwrap_or(Value::UNDEFINED);
    set(variable(control), item);
    set("ansible_loop_var", Value::from(variable(control)));
    if let Some(name) = &control.index_var {
        set(name, Value::from(index));
        set("ansible_index_var", Value::from(name.as_str()));
    }
    if control.extended {
        set(EXTENDED, extended(control, items, index));
    }
    layer
}

fn extended(control: &LoopControl, items: &[Value], index: usize) -> Value {
    let length = items.len();
    let mut entries = vec![
        ("index".to_owned(), Value::from(index + 1)),
        ("index0".to_owned(), Value::from(index)),
        ("first".to_owned(), Value::from(index == 0)),
        ("last".to_owned(), Value::from(index + 1 == length)),
        ("length".to_owned(), Value::from(length)),
        ("revindex".to_owned(), Value::from(length - index)),
        ("revindex0".to_owned(), Value::from(length - index - 1)),
    ];
    if control.extended_allitems {
        entries.push(("allitems".to_owned(), items.iter().cloned().collect()));
    }
    if let Some(next) = items.get(index + 1) {
        entries.push(("nextitem".to_owned(), next.clone()));
    }
    if let Some(previous) = index.checked_sub(1).and_then(|index| items.get(index)) {
        entries.push(("previtem".to_owned(), previous.clone()));
    }
    Value::from_pairs(entries)
}

impl HostTask<'_> {
    /// Returns the items of the loop; None if the task has no loop. A loop that cannot be rendered
    /// is not an error if the task's condition is false, because the loop may depend on it.
    pub(in crate::engine) fn items(
        &self,
        scope: &Arc<dyn Scope>,
    ) -> Result<Option<Vec<Value>>, Failure> {
        let Some(looping) = &self.task.loop_ else {
            return Ok(None);
        };
        let templar = self.services.templar();
        let render = || items(templar, looping, &self.task.module, scope);
        match templar.compared_items(variable(&self.task.loop_control), render) {
            Ok(items) => Ok(Some(items)),
            Err(_) if matches!(self.false_condition(scope), Ok(Some(_))) => Ok(None),
            Err(failure) => Err(failure),
        }
    }

    /// Runs the items. Returns the status of the task if failed items decide it.
    pub(super) async fn run_loop(
        &self,
        items: Vec<Value>,
        finished: &mut TaskOutcome,
    ) -> Option<Status> {
        if items.is_empty() {
            finished.result = result::no_items();
            return None;
        }
        let scope: Arc<dyn Scope> = Arc::new(self.scope.clone());
        let control = &control(self.services.templar(), &self.task.loop_control, &scope);
        let name = variable(control);
        if scope.lookup(name).is_some() {
            self.services.warn(format!(
                "TASK: {}: The loop variable '{name}' is already in use. You should set the \
                 `loop_var` value in the `loop_control` option for the task to something else to \
                 avoid variable collisions and unexpected behavior.",
                self.info.name
            ));
        }
        let count = items.len();
        let mut results = Vec::with_capacity(count);
        finished.resumed = true;
        // Variables that previous items have set.
        let (mut previous_variables, mut new_variables) = (Arc::<Layer>::default(), Layer::new());
        let mut can_pipeline = self.can_pipeline();
        let mut ahead = VecDeque::new();
        let mut delegates = BTreeSet::new();
        let mut statuses = Vec::with_capacity(count);
        for (index, item) in items.iter().enumerate() {
            // Items that were sent ahead may have started, so their results are awaited.
            if index > 0 && ahead.is_empty() && self.services.interrupt.is_requested() {
                break;
            }
            let locals = locals(control, &items, index);
            // No scope shares them here, so they are not copied.
            Arc::make_mut(&mut previous_variables).extend(new_variables);
            let scope = self.scope.with_previous(&previous_variables).with_locals(locals.clone());
            let dynamic: Arc<dyn Scope> = Arc::new(scope.clone());
            let started = Instant::now();
            let item_of = Item { index, locals: &locals };
            if can_pipeline && ahead.is_empty() && !self.is_done(index) {
                (ahead, can_pipeline) =
                    self.send_ahead(control, &items, index, finished.no_log).await;
            }
            let mut outcome = match ahead.pop_front() {
                Some(sent) => match self.receive(sent, &scope, finished.no_log).await {
                    Some(outcome) => outcome,
                    None => break,
                },
                None => self.resume_or_run(&scope, Some(item_of), finished.no_log).await,
            };
            // In ansible-core 2.18, this fails the task as a whole.
            if outcome.result.shift_remove(ENDS_LOOP).is_some()
                && self.services.templar().settings().is_before_2_19()
            {
                outcome.result.shift_remove("changed");
                (finished.result, finished.resumed) = (outcome.result, false);
                return None;
            }
            let mut is_last = outcome.result.shift_remove(LAST_ITEM).is_some();
            self.add_item_variables(&mut outcome.result, control, index, item, &locals);
            new_variables = outcome.effects.iter().flat_map(Effect::variables).collect();
            if let Some(name) = &self.task.register {
                let value = result::to_variable(&outcome.result);
                match self.services.templar().growth().check(self.scope.host(), name, &value) {
                    Ok(()) => {
                        new_variables.insert(name.clone(), Variable::Data(value));
                    }
                    Err(error) => {
                        outcome.result =
                            result::from_failure(error.at(Some(&self.task.span)).into());
                        self.add_item_variables(&mut outcome.result, control, index, item, &locals);
                        is_last = true;
                    }
                }
            }
            let label =
                self.label(control, item, &scope.with_locals(new_variables.clone()), &mut outcome);
            finished.resumed &= outcome.resumed;
            match &mut outcome.include {
                Some(include) => include.item = Some(label),
                None if outcome.resumed => {}
                None => self.emit_item(finished, &outcome, label, &dynamic, started.elapsed()),
            }
            let mut effects = std::mem::take(&mut outcome.effects);
            effects.extend(self.item_facts(&outcome.result, effects.is_empty()));
            finished.effects.extend(with_host(effects, outcome.delegated_to.as_ref()));
            delegates.insert(outcome.delegated_to);
            finished.milestones.append(&mut outcome.milestones);
            finished.includes.extend(outcome.include);
            let result = outcome.result;
            finished.notifications.append(&mut outcome.notifications);
            statuses.push(self.status(&result, &dynamic));
            let is_ended = self.is_loop_ended(&result, &scope);
            results.push(result);
            match is_ended {
                Ok(false) if !is_last => {}
                Ok(_) => break,
                Err(failure) => {
                    let failed = result::from_failure(failure);
                    statuses.push(self.status(&failed, &dynamic));
                    results.push(failed);
                    break;
                }
            }
            if index + 1 < count
                && let Some(pause) = &control.pause
                && let Ok(seconds) =
                    render_number(self.services.templar(), pause, &dynamic, "pause")
            {
                self.sleep(seconds).await;
            }
        }
        finished.result = result::from_loop(results);
        // Ansible does not render the keyword for a loop, and takes every template for true.
        let written = self.task.keywords.delegate_facts.as_ref().and_then(|node| node.as_str());
        let is_template = written.is_some_and(|text| self.services.templar().is_template(text));
        let scope: Arc<dyn Scope> = Arc::new(self.scope.clone());
        if !is_template && !self.is_set(DELEGATE_FACTS, &scope) {
            finished.effects.iter_mut().for_each(|(host, _)| *host = None);
        }
        // Items can have different delegates. Then the whole loop has the name as written, as in Ansible.
        finished.delegated_to = match delegates.len() {
            1 => delegates.pop_first().flatten(),
            _ => self.task.keywords.delegate_to.as_ref().map(source_text),
        };
        // `ignore_errors` and `ignore_unreachable` can differ between the items.
        [Status::Unreachable, Status::UnreachableIgnored, Status::Failed, Status::FailedIgnored]
            .into_iter()
            .find(|status| statuses.contains(status))
    }

    /// Returns the label of an item in the output. The label can use the result of the item, so an
    /// item whose label cannot be rendered fails after it has run.
    fn label(
        &self,
        control: &LoopControl,
        item: &Value,
        scope: &TaskScope,
        outcome: &mut ItemOutcome,
    ) -> String {
        let Some(node) = &control.label else { return template::python_text(item) };
        let scope: Arc<dyn Scope> = Arc::new(scope.clone());
        match self.services.templar().render(node, &scope) {
            Ok(label) => template::python_text(&label),
            Err(error) => {
                let text = format!("Failed to template loop_control.label: {}", error.message);
                outcome.result.insert("failed".to_owned(), json!(true));
                outcome.result.insert("msg".to_owned(), json!(text));
                outcome.resumed = false;
                outcome.include = None;
                // For `debug`, Ansible shows only the message and does not name the item.
                match self.task.declaration.quirks.displays {
                    true => "None".to_owned(),
                    false => template::python_text(item),
                }
            }
        }
    }

    /// Returns the facts in the result of an item. Modules that set variables through effects have
    /// none.
    fn item_facts(&self, result: &TaskResult, finds: bool) -> Option<Effect> {
        if !finds || self.task.declaration.quirks.displays || result::has_failed(result) {
            return None;
        }
        let mut facts = result.get("ansible_facts")?.as_object()?.clone();
        if self.task.statement() == Some(Statement::GatherFacts) {
            facts.insert(GATHERED.to_owned(), json!(true));
        }
        Some(Effect::Facts(facts))
    }

    /// Returns true if `break_when` ends the loop after this item.
    fn is_loop_ended(&self, result: &TaskResult, scope: &TaskScope) -> Result<bool, Failure> {
        let conditions = &self.task.loop_control.break_when;
        if conditions.is_empty() {
            return Ok(false);
        }
        self.evaluate_all(conditions, &self.with_result(scope, result))
    }

    fn add_item_variables(
        &self,
        result: &mut TaskResult,
        control: &LoopControl,
        index: usize,
        item: &Value,
        locals: &Layer,
    ) {
        let name = variable(control);
        result.insert(name.to_owned(), template::to_json(item).unwrap_or(Json::Null));
        result.insert("ansible_loop_var".to_owned(), json!(name));
        if let Some(index_var) = &control.index_var {
            result.insert(index_var.clone(), json!(index));
            result.insert("ansible_index_var".to_owned(), json!(index_var));
        }
        if let Some(Variable::Data(value)) = locals.get(EXTENDED) {
            let value = template::to_json(value).unwrap_or(Json::Null);
            result.insert(EXTENDED.to_owned(), value);
        }
    }

    fn emit_item(
        &self,
        finished: &TaskOutcome,
        outcome: &ItemOutcome,
        label: String,
        scope: &Arc<dyn Scope>,
        duration: Duration,
    ) {
        if self.independent {
            self.services.emit_task_if_new(&self.info);
        }
        let censored;
        let (shown, label) = if finished.no_log || result::is_secret(&outcome.result) {
            censored = result::censored(&outcome.result);
            (&censored, "None".to_owned())
        } else {
            (&outcome.result, label)
        };
        self.services.events.emit(Event::ItemFinished(HostResult {
            task: self.info.clone(),
            host: finished.host.clone(),
            delegated_to: outcome.delegate(),
            status: self.status(&outcome.result, scope),
            item: Some(label),
            rescued: false,
            result: shown.clone(),
            milestones: Vec::new(),
            duration,
        }));
    }
}
