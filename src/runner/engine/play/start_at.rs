//! `--start-at-task`: the task with which the run begins.

use std::sync::{Mutex, PoisonError};

use crate::engine::settings::Settings;
use crate::playbook::{Play, Task, Tasks};
use crate::source::Node;
use kup_host::module_utils::glob;

/// Name of a task, or a glob that matches it.
#[derive(Clone, Debug)]
pub(super) struct TaskPattern(String);

impl TaskPattern {
    /// Returns true if the pattern matches the task's name, with or without its role.
    pub(super) fn matches(&self, task: &Task) -> bool {
        let name = task.name.as_ref().and_then(Node::as_str);
        let matches = |name: &str| name == self.0 || glob::matches(&self.0, name);
        name.is_some_and(matches) || matches(&task.title(name))
    }
}

/// Value of `--start-at-task`, until a play has this task.
#[derive(Debug)]
pub(super) struct StartAt(Mutex<Option<TaskPattern>>);

impl StartAt {
    pub(super) fn new(settings: &Settings) -> Self {
        Self(Mutex::new(settings.start_at_task.clone().map(TaskPattern)))
    }

    /// Returns the task with which a play starts, if `--start-at-task` is in effect; `Err` if the
    /// play is skipped.
    pub(super) fn first_task(&self, play: &Play) -> Result<Option<TaskPattern>, ()> {
        let mut pattern = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(wanted) = &*pattern else {
            return Ok(None);
        };
        let sections = [&play.pre_tasks, &play.tasks, &play.post_tasks];
        let mut tasks =
            sections.into_iter().flatten().flat_map(|item| item.tasks(Tasks::Unfailing));
        if tasks.any(|task| wanted.matches(task)) { Ok(pattern.take()) } else { Err(()) }
    }

    /// Returns the value of `--start-at-task` if no play has this task.
    pub(super) fn missing_task(&self) -> Option<String> {
        let pattern = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        pattern.as_ref().map(|wanted| wanted.0.clone())
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;

    use super::*;
    use crate::source::{Yaml, load_str};
    use kup_host::module_utils::Declaration;

    fn task(name: &str) -> Task {
        let span = load_str("x", Path::new("test.yml")).expect("valid YAML").span;
        let name = Some(Node::new(Yaml::Str(name.to_owned()), span.clone()));
        Task { name, ..Task::new("debug", Declaration::EXTERNAL, Arc::default(), span) }
    }

    #[test]
    fn pattern_matches_the_whole_name_or_a_glob() {
        let matches =
            |pattern: &str, name: &str| TaskPattern(pattern.to_owned()).matches(&task(name));
        assert!(matches("Plan the upgrade", "Plan the upgrade"));
        assert!(matches("* the *", "Plan the upgrade"));
        assert!(!matches("Plan", "Plan the rollback"));
    }
}
