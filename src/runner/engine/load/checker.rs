//! Checks names of modules, templates and files while playbooks are loaded.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use super::reachable::Problems;
use super::tags::Selection;
use crate::engine::catalogue::{Catalogue, is_action};
use crate::engine::settings::Settings;
use crate::playbook::{Keywords, Names};
use crate::source::{self, Node};
use crate::template::{self, Layers, Scope, Templar, Variable};
use crate::vars::Layer;
use kup_host::module_utils::Spec;

/// Checks names while playbooks are loaded.
pub(in crate::engine) struct Checker<'a> {
    catalogue: &'a Catalogue,
    templar: &'a Templar,
    /// Variables from `-e`, for the names of imported files.
    extra: &'a Arc<Layer>,
    settings: &'a Settings,
    warnings: Mutex<Vec<String>>,
    /// Set to check included tasks like those of the playbook.
    is_strict: bool,
    /// Set to collect unknown modules instead of stopping at the first.
    collects: bool,
    problems: Mutex<Problems>,
}

impl<'a> Checker<'a> {
    pub(in crate::engine) fn new(
        catalogue: &'a Catalogue,
        templar: &'a Templar,
        extra: &'a Arc<Layer>,
        settings: &'a Settings,
    ) -> Self {
        Self {
            catalogue,
            templar,
            extra,
            settings,
            warnings: Mutex::default(),
            is_strict: false,
            collects: false,
            problems: Mutex::default(),
        }
    }

    /// Collects unknown modules instead of stopping at the first.
    pub(super) fn collecting(self) -> Self {
        Self { collects: true, ..self }
    }

    /// Checks included tasks like those of the playbook.
    pub(super) fn strict(self) -> Self {
        Self { is_strict: true, ..self.collecting() }
    }

    /// Returns the errors about modules that do not exist.
    pub(super) fn take_problems(&self) -> Problems {
        std::mem::take(&mut self.problems.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(in crate::engine) fn take_warnings(&self) -> Vec<String> {
        std::mem::take(&mut self.warnings.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Names for Checker<'_> {
    fn module(&self, name: &str) -> Option<Spec> {
        if let Some(path) = self.catalogue.take_replaced(name) {
            let hint =
                if is_action(&path) { "" } else { "; --python-plugins=first prefers that file" };
            self.warn(source::Error::new(format!(
                "the built-in module {name} is used instead of {}{hint}",
                path.display()
            )));
        }
        self.catalogue.find(name).map(|spec| spec.run_by(()))
    }

    fn is_rejected(&self, name: &str) -> bool {
        self.catalogue.is_rejected(name)
    }

    fn add_plugins(&self, place: &Path) {
        self.catalogue.add(&place.join("action_plugins"));
        self.catalogue.add(&place.join("library"));
        self.templar.settings().plugins.add(place);
        for (name, kind) in
            [("callback_plugins", "callbacks"), ("vars_plugins", "sources of variables")]
        {
            let directory = place.join(name);
            if directory.is_dir() {
                self.warn(source::Error::new(format!(
                    "the plugins in {} have no effect: kup-play runs no {kind} in Python",
                    directory.display()
                )));
            }
        }
    }

    fn collection(&self, namespace: &str, name: &str) -> Vec<PathBuf> {
        self.templar.settings().plugins.collection(namespace, name)
    }

    fn is_lenient(&self) -> bool {
        self.settings.is_lenient()
    }

    fn is_strict(&self) -> bool {
        self.is_strict
    }

    fn missing_module(
        &self,
        error: source::Error,
        is_in_ansible: bool,
    ) -> Result<(), source::Error> {
        let mut problems = self.problems.lock().unwrap_or_else(PoisonError::into_inner);
        match is_in_ansible {
            true => problems.unsupported.push(error),
            false if self.collects => problems.unknown.push(error),
            false => return Err(error),
        }
        Ok(())
    }

    fn task_error(&self, error: source::Error) -> Result<(), source::Error> {
        if self.settings.lists_like_ansible {
            self.warn(error);
        } else if !self.settings.is_lenient() {
            return Err(error);
        }
        Ok(())
    }

    fn overlooked(&self, error: source::Error) -> Result<(), source::Error> {
        if self.settings.used_settings.is_some() {
            return Err(error);
        }
        if self.settings.lists_like_ansible || !self.is_lenient() {
            self.warn(error);
        }
        Ok(())
    }

    fn argument_error(
        &self,
        error: source::Error,
        keywords: &Keywords,
    ) -> Result<(), source::Error> {
        let Settings { tags, skip_tags, used_settings, lists_problems, .. } = self.settings;
        let may_be_skipped = !keywords.when.is_empty()
            || keywords.tags.iter().any(|tag| self.templar.is_template(tag))
            || !Selection::new(tags, skip_tags).selects(&keywords.tags);
        if !may_be_skipped || used_settings.is_some() || *lists_problems || self.is_lenient() {
            return self.task_error(error);
        }
        let message = format!("this task fails if it is reached: {}", error.message);
        self.warn(source::Error { message, ..error });
        Ok(())
    }

    fn default_arguments(&self, file: &Path, module: &str) -> Option<Node> {
        self.settings.supervisor_of(file)?.default_arguments(module)
    }

    fn locate(&self, from: &Path, path: PathBuf) -> PathBuf {
        self.settings.locate(from, path)
    }

    fn import(&self, from: &Path, file: &Path) {
        if let Some(supervisor) = self.settings.supervisor_of(from) {
            supervisor.adopt(file);
        }
    }

    fn modules(&self) -> Vec<String> {
        self.catalogue.names()
    }

    fn check_template(&self, node: &Node) -> Result<(), source::Error> {
        self.templar.check(node).or_else(|error| self.task_error(error))
    }

    fn has_lookup(&self, name: &str) -> bool {
        self.templar.has_lookup(name)
    }

    fn file_name(&self, node: &Node, vars: &[Arc<Layer>]) -> Result<String, source::Error> {
        let is_supervised = self.settings.supervisor_of(node.span.path()).is_some();
        import_name(self.templar, node, self.extra, vars, is_supervised)
    }

    fn roles_path(&self) -> Vec<PathBuf> {
        self.settings.roles_path.clone()
    }

    fn private_role_vars(&self) -> Option<bool> {
        self.settings.private_role_vars
    }

    fn warn(&self, warning: source::Error) {
        let mut warnings = self.warnings.lock().unwrap_or_else(PoisonError::into_inner);
        warnings.push(warning.to_string());
    }

    fn check_condition(&self, node: &Node) -> Result<(), source::Error> {
        self.templar.check_condition(node).or_else(|error| self.task_error(error))
    }
}

/// Renders the name of a file to import. `vars` are the variables of the play and its blocks, outermost first.
pub(super) fn import_name(
    templar: &Templar,
    node: &Node,
    extra: &Arc<Layer>,
    vars: &[Arc<Layer>],
    is_supervised: bool,
) -> Result<String, source::Error> {
    let directory = templar.settings().playbook_dir.display().to_string();
    let own = ("playbook_dir".to_owned(), Variable::Data(directory.into()));
    let mut layers = vec![Arc::new(Layer::from_iter([own])), extra.clone()];
    layers.extend(vars.iter().rev().cloned());
    if is_supervised {
        // The name is a parameter that the caller passes, not a variable of the user's.
        layers[1..].rotate_left(1);
    }
    let scope: Arc<dyn Scope> = Arc::new(Layers(layers));
    let value = templar.render(node, &scope).map_err(|error| {
        let written = node.as_str().unwrap_or_default();
        let error = source::Error::from(error.at(Some(&node.span)));
        let error = node.span.error(format!(
            "Error when evaluating variable in import path: {written}.\n\n{}",
            error.message
        ));
        error.with_help(
            "imports are resolved before the hosts are known, so their names can only use extra \
                 vars and variables of the play; include_tasks and include_role have no such limit",
        )
    })?;
    Ok(template::python_text(&value))
}
