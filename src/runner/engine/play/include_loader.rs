//! Loads the files and roles that tasks include.

use std::path::PathBuf;

use serde_json::Value as Json;

use super::scopes::search_path;
use crate::engine::load::Checker;
use crate::engine::services::Services;
use crate::engine::task::Include;
use crate::engine::task::invocation::Target;
use crate::playbook::{IncludedContent, Loader, Play, Task};
use crate::source::{Error, Node};
use crate::template::normal_path;

/// Loads the includes of a play.
pub(super) struct IncludeLoader<'a> {
    pub services: &'a Services,
    pub play: &'a Play,
}

impl IncludeLoader<'_> {
    /// Loads the target of an include, and returns it with its name.
    pub(super) fn load(
        &self,
        task: &Task,
        include: &Include,
    ) -> Result<(String, IncludedContent), Error> {
        match &include.target {
            Target::Tasks { file, .. } => {
                let path = self.path(task, file)?;
                let content = self
                    .with_loader(|loader| loader.tasks_file(&path, task, &self.play.directory()));
                Ok((path.display().to_string(), content?))
            }
            Target::Role { name, arguments } => {
                let arguments = Node::from_json(&Json::Object(arguments.clone()), &task.span);
                let content = self.with_loader(|loader| {
                    loader.included_role(task, &arguments, &include.locals, &self.play.directory())
                });
                Ok((name.clone(), content?))
            }
        }
    }

    /// Loads a file that is included during the run.
    fn with_loader<T>(&self, load: impl FnOnce(&Loader<'_>) -> T) -> T {
        let services = self.services;
        let checker = Checker::new(
            &services.catalogue,
            services.templar(),
            services.manager.extra(),
            &services.settings,
        );
        let loaded = load(&Loader::new(&checker));
        checker.take_warnings().into_iter().for_each(|text| services.warn(text));
        loaded
    }

    /// Returns the directories in which a task of a role first searches for an included file.
    fn role_directories(&self, task: &Task) -> Vec<PathBuf> {
        let Some(role) = &task.role else { return Vec::new() };
        let part = if task.handler { "handlers" } else { "tasks" };
        let (role, playbook) = (&role.body.path, self.play.directory());
        vec![role.join(part), role.join("tasks"), role.clone(), playbook.join(part), playbook]
    }

    /// Searches for an included file next to the including file, then next to the playbook; also in
    /// `tasks/`. In a role, the role's own directories and the playbook's come first, as in Ansible.
    fn path(&self, task: &Task, file: &str) -> Result<PathBuf, Error> {
        let candidates: Vec<PathBuf> = if file.starts_with('/') {
            vec![PathBuf::from(file)]
        } else {
            let own = task.span.path().parent().map(PathBuf::from);
            let bases =
                own.into_iter().chain(search_path(&self.services.settings, self.play, task));
            let directories = bases.flat_map(|base| [base.clone(), base.join("tasks")]);
            let directories = self.role_directories(task).into_iter().chain(directories);
            directories.map(|directory| directory.join(file)).collect()
        };
        let found = candidates
            .iter()
            .map(|path| self.services.settings.locate(task.span.path(), path.clone()))
            .find(|path| path.is_file());
        let found = found.map(|path| PathBuf::from(normal_path(&path.to_string_lossy())));
        found.ok_or_else(|| {
            let position = candidates.first().map(|path| path.display().to_string());
            Error::new(format!(
                "Could not find or access '{}' on the Ansible Controller.",
                position.unwrap_or_else(|| file.to_owned())
            ))
        })
    }
}
