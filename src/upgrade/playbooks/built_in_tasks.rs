//! Tells the tasks of the built-in playbooks from those that a user has added to a copy, whose results can have any secret.

use std::collections::HashSet;
use std::sync::LazyLock;

use super::{builtin, copies};
use crate::playbook::Task;
use crate::source::Node;
use crate::upgrade::is_own_module;

/// The work of a task, whatever its name and its conditions are.
#[derive(PartialEq, Eq, Hash)]
struct Call {
    module: String,
    arguments: [Option<String>; 3],
}

impl Call {
    fn new(task: &Task) -> Self {
        let text = |node: &Node| node.to_json().to_string();
        let arguments = [&task.arguments, &task.free_form, &task.variable_arguments];
        Self {
            module: task.module.clone(),
            arguments: arguments.map(|node| node.as_ref().map(text)),
        }
    }
}

/// Returns whether a task in the playbooks or in a copy does what a built-in one does.
pub(crate) fn contains(task: &Task) -> bool {
    // Only a run with an edited file loads all playbooks for this.
    static CALLS: LazyLock<HashSet<Call>> =
        LazyLock::new(|| copies::built_in_tasks().iter().map(|task| Call::new(task)).collect());

    task.meta.is_some()
        || is_own_module(&task.declaration)
        || copies::is_built_in_text(&task.span.file.text)
        || builtin::contains(task.span.path())
        || CALLS.contains(&Call::new(task))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::source::{Yaml, load_str};

    /// Returns the task as an edited file of a copy has it.
    fn edited(task: &Task, name: &str) -> Task {
        let span = load_str("edited", Path::new("copy/upgrade.yml")).expect("valid YAML").span;
        let name = Some(Node::new(Yaml::Str(name.to_owned()), span.clone()));
        Task { name, span, ..task.clone() }
    }

    #[test]
    fn task_is_known_by_its_work_and_not_by_its_name() {
        let tasks = copies::built_in_tasks();
        assert!(tasks.iter().all(|task| contains(&edited(task, "Mine"))));

        let ours = tasks
            .iter()
            .find(|task| task.module == "debug" && task.name.is_some())
            .expect("a task");
        let name = ours.name.as_ref().and_then(Node::as_str).expect("a name");
        let arguments = load_str("var: password", Path::new("copy/upgrade.yml")).ok();
        assert!(!contains(&Task { arguments, ..edited(ours, name) }));
    }
}
