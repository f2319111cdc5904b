//! `debugger`: lets the user inspect a task that has finished on a host, change its arguments or
//! variables, and run it again.

use std::io::BufRead;
use std::sync::Arc;

use serde_json::{Map, Value as Json, json};

use super::batch::{Batch, Position};
use super::run::Stop;
use super::strategy::Strategy;
use crate::engine::services::Services;
use crate::engine::task::TaskOutcome;
use crate::engine::task::keywords;
use crate::events::{Event, Status, TaskInfo};
use crate::playbook::Task;
use crate::source::{Node, Yaml};
use crate::template::{self, Scope, TemplateError, Value, Variable};
use crate::vars::{Layer, TaskScope};

const HELP: &str = "
Documented commands (type help <topic>):
========================================
EOF  c  continue  h  help  p  pprint  q  quit  r  redo  u  update_task
";

/// Maximum width of a value on one line, as in Python's pprint.
const COLUMNS: usize = 80;

/// Changes by the user: arguments of the task, and variables of the host.
#[derive(Clone, Default)]
struct Changes {
    arguments: Option<Map<String, Json>>,
    variables: Layer,
}

/// Command that closes the debugger.
enum Next {
    Redo,
    Continue,
    Quit,
}

/// Opens the debugger if the task or the settings request it. Returns the last outcome.
pub(super) async fn run(
    batch: &mut Batch<'_>,
    task: &Task,
    info: &Arc<TaskInfo>,
    mut outcome: TaskOutcome,
    position: &Position,
    run_once: bool,
) -> Result<TaskOutcome, Stop> {
    let mut changes = Changes::default();
    while is_requested(batch, task, &outcome, position)? {
        let mut debugger = Debugger {
            services: &batch.run.services,
            task,
            info,
            outcome: &outcome,
            scope: batch.scope(&outcome.host, task, position),
            changes: &mut changes,
        };
        match debugger.run().await? {
            Next::Continue => break,
            Next::Quit => return Err(Stop::Interrupted),
            Next::Redo => {}
        }
        let again = with_changes(task, &changes);
        let mut around = position.clone();
        around.includes.insert(0, Arc::new(changes.variables.clone()));
        let scope: Arc<dyn Scope> = Arc::new(batch.scope(&outcome.host, &again, &around));
        let hosts = vec![outcome.host.clone()];
        let finished = batch.run_on_hosts(&again, info, hosts, &around, &scope, run_once).await?;
        let Some(last) = finished.into_iter().next() else { break };
        outcome = last;
    }
    Ok(outcome)
}

fn is_requested(
    batch: &Batch<'_>,
    task: &Task,
    outcome: &TaskOutcome,
    position: &Position,
) -> Result<bool, Stop> {
    let services = &batch.run.services;
    let settings = &services.settings;
    let failed = outcome.status == Status::Failed
        || (outcome.status == Status::FailedIgnored && !settings.debugger_ignores_errors);
    let lost = matches!(outcome.status, Status::Unreachable | Status::UnreachableIgnored);
    let has_debug_strategy = batch.active_play.strategy == Strategy::Debug;
    let everywhere = (settings.debugger || has_debug_strategy) && (failed || lost);
    let Some(node) = &task.keywords.debugger else { return Ok(everywhere) };
    let scope: Arc<dyn Scope> = Arc::new(batch.scope(&outcome.host, task, position));
    let when =
        keywords::render_string(services.templar(), node, &scope).map_err(Stop::from_failure)?;
    Ok(match when.as_deref() {
        Some("always") => true,
        Some("never") => false,
        Some("on_failed") => failed || everywhere,
        Some("on_unreachable") => lost || everywhere,
        Some("on_skipped") => outcome.status == Status::Skipped || everywhere,
        _ => everywhere,
    })
}

/// Debugger of a task that has finished on a host.
struct Debugger<'a> {
    services: &'a Services,
    task: &'a Task,
    info: &'a TaskInfo,
    outcome: &'a TaskOutcome,
    /// Variables of the host, without the user's changes.
    scope: TaskScope,
    changes: &'a mut Changes,
}

impl Debugger<'_> {
    fn scope(&self) -> TaskScope {
        self.scope.with_locals(self.changes.variables.clone())
    }

    /// Runs commands until one of them closes the debugger.
    async fn run(&mut self) -> Result<Next, Stop> {
        let events = &self.services.events;
        let print = |text: String| events.emit(Event::Message { text });
        loop {
            let prompt = format!("[{}] TASK: {} (debug)> ", self.outcome.host, self.info.name);
            events.emit(Event::Asked { text: prompt });
            let line = read_line().await?;
            let line = line.as_deref().map(str::trim);
            let (command, rest) = match line {
                Some(line) => line.split_once(char::is_whitespace).unwrap_or((line, "")),
                None => ("EOF", ""),
            };
            match command {
                "" => {}
                "c" | "continue" => return Ok(Next::Continue),
                "r" | "redo" => return Ok(Next::Redo),
                "q" | "quit" | "EOF" => return Ok(Next::Quit),
                "h" | "help" | "?" => print(HELP.to_owned()),
                // Variables are read when the task runs again, changed or not.
                "u" | "update_task" => {}
                "p" | "pprint" => {
                    print(self.evaluate(rest.trim()).unwrap_or_else(|error| error_text(&error)));
                }
                _ => {
                    if let Err(error) = self.assign(line.unwrap_or_default()) {
                        print(error_text(&error));
                    }
                }
            }
        }
    }

    /// Evaluates the expression of a command such as `p task`, `p task.args`, `p task_vars['x']`,
    /// `p result._result` or `p host`.
    fn evaluate(&self, expression: &str) -> Result<String, TemplateError> {
        let Self { outcome, info, task, .. } = self;
        if outcome.no_log {
            return Err(TemplateError::new("cannot show values of a task with no_log"));
        }
        match expression {
            "task" => return Ok(format!("TASK: {}", info.name)),
            "host" => return Ok(outcome.host.clone()),
            _ => {}
        }
        let object = |value: Json| Variable::Data(template::from_json(&value));
        let task = json!({
            "args": self.arguments()?, "name": info.name, "action": task.written_module,
            "tags": task.keywords.tags,
        });
        let scope = self.scope();
        let variables = scope.lookup("vars").unwrap_or(Variable::Data(Value::from(())));
        let names = Layer::from_iter([
            ("task".to_owned(), object(task)),
            ("result".to_owned(), object(json!({ "_result": outcome.result }))),
            ("host".to_owned(), Variable::Data(Value::from(outcome.host.as_str()))),
            ("task_vars".to_owned(), variables),
        ]);
        let scope: Arc<dyn Scope> = Arc::new(scope.with_locals(names));
        let value = self.services.templar().evaluate(expression, None, &scope)?;
        Ok(pretty(&value, 0))
    }

    /// Returns the current arguments, rendered.
    fn arguments(&self) -> Result<Map<String, Json>, TemplateError> {
        if let Some(arguments) = &self.changes.arguments {
            return Ok(arguments.clone());
        }
        let templar = self.services.templar();
        let scope: Arc<dyn Scope> = Arc::new(self.scope());
        let mut arguments = Map::new();
        if let Some(node) = &self.task.arguments {
            let value = templar.render_arguments(node, &scope)?;
            if let Json::Object(rendered) = template::to_json(&value)? {
                arguments = rendered;
            }
        }
        if let Some(node) = &self.task.free_form {
            let value = templar.render(node, &scope)?;
            arguments.insert("_raw_params".to_owned(), template::to_json(&value)?);
        }
        Ok(arguments)
    }

    /// Runs `task.args['name'] = value` or `task_vars['name'] = value`.
    fn assign(&mut self, line: &str) -> Result<(), TemplateError> {
        let Assignment { target, name, value } = Assignment::parse(line).ok_or_else(|| {
            TemplateError::new(
                "unknown command: expected p EXPRESSION, task.args['NAME'] = VALUE or \
                 task_vars['NAME'] = VALUE; h lists all commands",
            )
        })?;
        let scope: Arc<dyn Scope> = Arc::new(self.scope());
        let value = self.services.templar().evaluate(value, None, &scope)?;
        match target {
            Target::Variables => {
                self.changes.variables.insert(name.to_owned(), Variable::Data(value));
            }
            Target::Arguments => {
                let mut arguments = self.arguments()?;
                arguments.insert(name.to_owned(), template::to_json(&value)?);
                self.changes.arguments = Some(arguments);
            }
        }
        Ok(())
    }
}

/// Returns the task with the changed arguments.
fn with_changes(task: &Task, changes: &Changes) -> Task {
    let mut task = task.clone();
    let Some(arguments) = &changes.arguments else { return task };
    let mut arguments = arguments.clone();
    let text = |text: &str| Node::new(Yaml::Unsafe(text.to_owned()), task.span.clone());
    let free_form = arguments.shift_remove("_raw_params");
    task.free_form = free_form.as_ref().and_then(Json::as_str).map(text);
    task.arguments = Some(Node::from_json(&Json::Object(arguments), &task.span));
    task
}

/// Assignment of a value to an argument of the task or a variable of the host.
#[derive(Debug, PartialEq, Eq)]
struct Assignment<'a> {
    target: Target,
    name: &'a str,
    /// Expression.
    value: &'a str,
}

#[derive(Debug, PartialEq, Eq)]
enum Target {
    /// `task.args`
    Arguments,
    /// `task_vars`
    Variables,
}

impl<'a> Assignment<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let (target, rest) = line.split_once('[')?;
        let target = match target.trim() {
            "task.args" => Target::Arguments,
            "task_vars" => Target::Variables,
            _ => return None,
        };
        let quote = rest.chars().next().filter(|c| matches!(c, '"' | '\''))?;
        let (name, rest) = rest.get(1..)?.split_once(quote)?;
        let value = rest.trim_start().strip_prefix(']')?.trim_start().strip_prefix('=')?;
        (!value.starts_with('=')).then(|| Self { target, name, value: value.trim() })
    }
}

fn error_text(error: &TemplateError) -> String {
    let kind = if error.undefined { "NameError" } else { "Error" };
    format!("***{kind}:{kind}({})", template::python_repr(&Value::from(error.to_string())))
}

/// Formats a value on one line, or with one entry per line if it is too long.
fn pretty(value: &Value, indent: usize) -> String {
    let whole = template::python_repr(value);
    if whole.chars().count() + indent <= COLUMNS {
        return whole;
    }
    let json = template::to_json(value).unwrap_or_default();
    let separator = format!(",\n{}", " ".repeat(indent + 1));
    match json {
        Json::Object(map) if !map.is_empty() => {
            let mut entries: Vec<_> = map.iter().collect();
            entries.sort_by(|a, b| a.0.cmp(b.0));
            let entry = |(key, item): (&String, &Json)| {
                let key = template::python_repr(&Value::from(key.as_str()));
                let width = indent + key.chars().count() + 3;
                format!("{key}: {}", pretty(&template::from_json(item), width))
            };
            let entries: Vec<_> = entries.into_iter().map(entry).collect();
            format!("{{{}}}", entries.join(&separator))
        }
        Json::Array(items) if !items.is_empty() => {
            let items = items.iter().map(|item| pretty(&template::from_json(item), indent + 1));
            format!("[{}]", items.collect::<Vec<_>>().join(&separator))
        }
        _ => whole,
    }
}

/// Reads a line from standard input; None at its end.
pub(super) async fn read_line() -> Result<Option<String>, Stop> {
    let read = tokio::task::spawn_blocking(|| {
        let mut line = String::new();
        let length = std::io::stdin().lock().read_line(&mut line)?;
        Ok::<_, std::io::Error>((length > 0).then_some(line))
    });
    read.await
        .map_err(|error| Stop::Error(error.to_string()))?
        .map_err(|error| Stop::Error(format!("cannot read standard input: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn assignment_accepts_argument_or_variable() {
        let parsed = |target, value| Some(Assignment { target, name: "a", value });
        assert_eq!(Assignment::parse("task.args['a'] = 'b'"), parsed(Target::Arguments, "'b'"));
        assert_eq!(Assignment::parse("task_vars[\"a\"]=1"), parsed(Target::Variables, "1"));
        for other in ["task.args['a'] == 1", "task['a'] = 1", "x = 1", "task.args[a] = 1", "["] {
            assert_eq!(Assignment::parse(other), None, "{other}");
        }
    }

    #[test]
    fn long_values_have_one_entry_per_line() {
        let long = "x".repeat(50);
        let value = template::from_json(&json!({"b": [1, 2], "a": {"c": long, "d": long}}));
        let expected = format!("{{'a': {{'c': '{long}',\n       'd': '{long}'}},\n 'b': [1, 2]}}");
        assert_eq!(pretty(&value, 0), expected);
    }
}
