//! Name and properties of a task, for reporters.

use crate::engine::services::Services;
use crate::engine::task::keywords::{is_check_mode, is_diff_mode, is_no_log};
use crate::events::TaskInfo;
use crate::playbook::Task;
use crate::source::Node;
use crate::template::{self, Scope};
use kup_host::credentials;
use std::sync::Arc;

/// Describes a task; `scope` has the variables for its name and keywords.
pub(super) fn task_info(services: &Services, task: &Task, scope: &Arc<dyn Scope>) -> TaskInfo {
    let name = task.name.as_ref().map(|node| match services.templar().render(node, scope) {
        Ok(value) => template::python_text(&value),
        Err(_) => node.as_str().unwrap_or_default().to_owned(),
    });
    let name = task.title(name.as_deref());
    TaskInfo {
        name: credentials::hide(&name).into_owned(),
        module: task.module.clone(),
        declaration: task.declaration,
        role: task.role.as_ref().map(|role| role.body.name.clone()),
        arguments: (services.settings.show_arguments)
            .then(|| credentials::hide(&arguments(task)).into_owned()),
        handler: task.handler,
        is_bookkeeping: services.settings.verbosity == 0
            && services
                .settings
                .supervisor_of(task.span.path())
                .is_some_and(|supervisor| supervisor.is_built_in(task)),
        path: format!("{}:{}", task.span.path().display(), task.span.line),
        no_log: is_no_log(services, task, scope),
        looped: task.loop_.is_some(),
        check: is_check_mode(services, &task.keywords, scope),
        diff: is_diff_mode(services, &task.keywords, scope),
    }
}

/// Formats the arguments of a task like Python, without rendering them.
fn arguments(task: &Task) -> String {
    let pairs = task.arguments.as_ref().and_then(Node::as_map).unwrap_or_default();
    let text = |node: &Node| template::python_text(&template::from_json(&node.to_json()));
    let pairs = pairs.iter().map(|(name, value)| format!("{}={}", text(name), text(value)));
    let free = task.free_form.iter().map(|node| format!("_raw_params={}", text(node)));
    pairs.chain(free).collect::<Vec<_>>().join(", ")
}
