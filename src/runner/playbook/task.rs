//! Loading of tasks and handlers.

use std::sync::Arc;

use super::Keywords;
use super::Statement;
use super::action::{Action, defers_errors};
use super::keyword_values::{is_template, literal_boolean, variable_name};
use super::keywords::{COMMON, CONDITIONS, DELEGATION, list_of, unknown};
use super::load::{Context, Loader};
use super::meta_action::MetaAction;
use super::{Loop, LoopControl, Task};
use crate::source::{Error, Node, Yaml};

/// Keywords of tasks in addition to [`COMMON`] and [`DELEGATION`].
pub(super) const TASK: &[&str] = &[
    "args",
    "action",
    "local_action",
    "loop",
    "loop_control",
    "register",
    "until",
    "retries",
    "delay",
    "changed_when",
    "failed_when",
    "async",
    "poll",
    "listen",
];

/// Keywords of `include_tasks`. Others belong under `apply`.
const INCLUDE: &[&str] = &[
    "action",
    "args",
    "collections",
    "debugger",
    "ignore_errors",
    "loop",
    "loop_control",
    "name",
    "no_log",
    "register",
    "run_once",
    "tags",
    "timeout",
    "vars",
    "when",
    "listen",
];

const LOOP_CONTROL: &[&str] =
    &["loop_var", "index_var", "label", "pause", "extended", "extended_allitems", "break_when"];

impl Loader<'_> {
    pub(crate) fn task(
        &self,
        node: &Node,
        action: Action,
        context: &Context,
    ) -> Result<Task, Error> {
        let meta = match MetaAction::parse(&action, node, context) {
            // The task then fails like one with any other module that cannot run.
            Err(_) if self.names.is_lenient() && !MetaAction::is_known(&action) => None,
            meta => meta?,
        };
        let read_loop = self.task_keywords(node, &action, context)?;
        let outer = context.keywords.clone();
        let mut keywords = outer.inherit(node, "Task")?;
        if action.local {
            let here = Yaml::Str("localhost".to_owned());
            keywords.delegate_to = Some(Node::new(here, node.span.clone()));
        }
        let many = |name: &str| node.get(name).map(list_of).unwrap_or_default();
        Ok(Task {
            name: node.get("name").filter(|name| !is_empty(name)).cloned(),
            meta,
            written_module: action.written,
            full_module: action.full,
            arguments: action.arguments,
            free_form: action.free_form,
            variable_arguments: action.variable_arguments,
            default_arguments: action.default_arguments,
            notify: keywords.notify.as_ref().map(list_of).unwrap_or_default(),
            keywords: Arc::new(keywords),
            loop_: read_loop,
            loop_control: self.loop_control(node.get("loop_control"))?,
            register: variable_name("register", node.get("register"))?,
            until: many("until"),
            retries: node.get("retries").cloned(),
            delay: node.get("delay").cloned(),
            changed_when: many("changed_when"),
            failed_when: many("failed_when"),
            async_: node.get("async").cloned(),
            poll: node.get("poll").cloned(),
            listen: topics(node.get("listen"))?,
            handler: context.handler,
            rescued: context.rescued,
            role: context.role.clone(),
            ..Task::new(&action.module, action.declaration, outer, node.span.clone())
        })
    }

    /// Checks every keyword and returns the loop.
    fn task_keywords(
        &self,
        node: &Node,
        action: &Action,
        context: &Context,
    ) -> Result<Option<Loop>, Error> {
        let deferred = defers_errors(node, context);
        let include = Statement::find(&action.module).filter(|statement| statement.is_include());
        let mut read_loop: Option<Loop> = None;
        for (key, value) in node.as_map().unwrap_or_default() {
            let name = key.as_str().unwrap_or_default();
            if action.key == name {
                continue;
            }
            let lookup = name.strip_prefix("with_");
            if include.is_some() && !INCLUDE.contains(&name) && lookup.is_none() {
                return Err(unknown(
                    key,
                    if include == Some(Statement::IncludeRole) {
                        "IncludeRole"
                    } else {
                        "TaskInclude"
                    },
                    INCLUDE.iter().copied(),
                )
                .with_help(format!(
                    "put keywords for the included tasks under 'apply': {{{name}: …}}"
                )));
            }
            if name == "listen" && !context.handler {
                return Err(unknown(key, "Task", []).with_help("use 'listen' only in handlers"));
            }
            if name == "loop" && value.value == Yaml::Null {
                self.names
                    .overlooked(key.span.error("the loop is empty, so the task runs once"))?;
                continue;
            }
            if name == "loop" || lookup.is_some() {
                if !deferred {
                    self.names.check_template(value)?;
                }
                let found = self.read_loop(key, lookup, value, deferred)?;
                if let Some(other) = read_loop.replace(found) {
                    let error =
                        format!("duplicate loop in task: {} and {name}", written(&other.kind));
                    return Err(key.span.error(error).refused());
                }
            } else if !is_task_keyword(name) {
                return Err(unknown(key, "Task", task_keywords()));
            } else if !deferred && let Err(error) = self.check(name, value) {
                if !CONDITIONS.contains(&name) {
                    return Err(error);
                }
                // Only an outer condition can keep the task's own from being evaluated.
                let keywords = context.keywords.inherit(node, "Task")?;
                let when = context.keywords.when.clone();
                self.names.argument_error(error, &Keywords { when, ..keywords })?;
            }
        }
        Ok(read_loop)
    }

    /// Reads a loop. If `expected` is set, an invalid value is only reported when the task runs.
    fn read_loop(
        &self,
        key: &Node,
        lookup: Option<&str>,
        value: &Node,
        deferred: bool,
    ) -> Result<Loop, Error> {
        let name = key.as_str().unwrap_or_default();
        if value.value == Yaml::Null {
            return Err(key.span.error(format!("you must specify a value when using {name}")));
        }
        match lookup {
            None if !deferred && !is_template(value) && value.as_seq().is_none() => {
                self.names.task_error(value.span.error(format!(
                    "Invalid data passed to 'loop', it requires a list, got {} instead",
                    value.kind()
                )))?;
            }
            Some(lookup) if !self.names.has_lookup(lookup) => {
                return Err(unknown(key, "Task", task_keywords()));
            }
            _ => {}
        }
        Ok(Loop { kind: lookup.unwrap_or("loop").to_owned(), node: value.clone() })
    }

    fn loop_control(&self, node: Option<&Node>) -> Result<LoopControl, Error> {
        let Some(node) = node.filter(|node| node.value != Yaml::Null) else {
            return Ok(LoopControl::default());
        };
        let Some(entries) = node.as_map() else {
            return Err(node.span.error(
                "the `loop_control` value must be specified as a dictionary and cannot be a \
                 variable itself (though it can contain variables)",
            ));
        };
        for (key, value) in entries {
            let name = key.as_str().unwrap_or_default();
            if !LOOP_CONTROL.contains(&name) {
                return Err(unknown(key, "LoopControl", LOOP_CONTROL.iter().copied()));
            }
            self.check(name, value)?;
        }
        let on = |name: &str, default: bool| match node.get(name) {
            Some(value) if value.value != Yaml::Null => {
                literal_boolean(value).unwrap_or_else(|| {
                    let text = format!(
                        "'{name}' has no effect: it must be true or false, without a template"
                    );
                    self.names.warn(value.span.error(text));
                    default
                })
            }
            _ => default,
        };
        // Unlike other variable names, these can be templates.
        let name = |name: &str| match node
            .get(name)
            .filter(|node| is_template(node) || self.names.is_lenient())
        {
            Some(template) => Ok(template.as_str().map(str::to_owned)),
            None => variable_name(name, node.get(name)),
        };
        Ok(LoopControl {
            loop_var: name("loop_var")?,
            index_var: name("index_var")?,
            label: node.get("label").filter(|label| !is_empty(label)).cloned(),
            pause: node.get("pause").cloned(),
            extended: on("extended", false),
            extended_allitems: on("extended_allitems", true),
            break_when: node.get("break_when").map(list_of).unwrap_or_default(),
        })
    }
}

/// Returns whether Ansible treats the value as a missing name or label.
fn is_empty(name: &Node) -> bool {
    name.value == Yaml::Null || name.as_str() == Some("")
}

/// Returns the keyword of a loop.
fn written(kind: &str) -> String {
    if kind == "loop" { kind.to_owned() } else { format!("with_{kind}") }
}

/// Returns whether a key of a task is a keyword, as opposed to the name of a module.
pub(crate) fn is_task_keyword(name: &str) -> bool {
    name.starts_with("with_") || task_keywords().any(|keyword| keyword == name)
}

pub(super) fn task_keywords<'a>() -> impl Iterator<Item = &'a str> {
    COMMON.iter().chain(DELEGATION).chain(TASK).copied()
}

fn topics(node: Option<&Node>) -> Result<Vec<String>, Error> {
    node.map(list_of)
        .unwrap_or_default()
        .iter()
        .map(|topic| match topic.as_str() {
            Some(text) => Ok(text.to_owned()),
            None => {
                Err(topic.span.error(format!("'listen' must be a string, not {}", topic.kind())))
            }
        })
        .collect()
}
