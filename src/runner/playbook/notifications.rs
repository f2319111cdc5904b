//! Check that notified handlers exist.

use super::keyword_values::is_template;
use super::names::Names;
use super::{Play, Statement, Tasks};
use crate::source::{Node, suggest};

/// Warns of notified names that no handler has. It is not an error, because only a task that
/// changes something notifies its handlers. Skips the check if an included file may still define
/// the handler.
pub(super) fn check(play: &Play, names: &dyn Names) {
    let handlers: Vec<_> = play.handlers.iter().flat_map(|item| item.tasks(Tasks::All)).collect();
    let open = handlers.iter().any(|handler| {
        handler.module.starts_with("include_") || handler.name.as_ref().is_some_and(is_template)
    });
    if open {
        return;
    }
    let known: Vec<&str> = handlers
        .iter()
        .flat_map(|handler| {
            let name = handler.name.as_ref().and_then(Node::as_str);
            name.into_iter().chain(handler.listen.iter().map(String::as_str))
        })
        .collect();
    let mut tasks = handlers.clone();
    let sections = [&play.pre_tasks, &play.tasks, &play.post_tasks];
    tasks.extend(sections.into_iter().flatten().flat_map(|item| item.tasks(Tasks::All)));
    if tasks.iter().any(|task| task.statement() == Some(Statement::IncludeRole)) {
        return;
    }
    for node in tasks.iter().flat_map(|task| &task.notify) {
        let Some(name) = node.as_str().filter(|name| !is_template(node) && !known.contains(name))
        else {
            continue;
        };
        let warning = node.span.error(format!(
            "The requested handler '{name}' was not found in either the main handlers list nor in \
             the listening handlers list"
        ));
        names.warn(match suggest(name, known.iter().copied()) {
            Some(nearest) => warning.with_help(format!("did you mean '{nearest}'?")),
            None => warning,
        });
    }
}
