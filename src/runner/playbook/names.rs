//! The interface through which the loader looks up modules and checks templates.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::Keywords;
use super::keyword_values::is_template;
use crate::source::{self, Error, Node};
use crate::template::Layer;
use kup_host::module_utils::Spec;

/// Provider of the modules, lookups and templates that a playbook refers to.
pub trait Names {
    /// Returns the module with this short name.
    fn module(&self, name: &str) -> Option<Spec>;

    /// Returns whether playbooks must not use a module.
    fn is_rejected(&self, _name: &str) -> bool {
        false
    }

    /// Returns arguments that the tasks in a file pass to a module, below those of `module_defaults`.
    fn default_arguments(&self, _file: &Path, _module: &str) -> Option<Node> {
        None
    }

    /// Returns the file that a path means in the file `from`.
    fn locate(&self, _from: &Path, path: PathBuf) -> PathBuf {
        path
    }

    /// Returns whether a path is that of a regular file.
    fn is_file(&self, path: &Path) -> bool {
        path.is_file()
    }

    /// Reads and parses a file, and adds warnings about it.
    fn document(&self, path: &Path, warnings: &mut Vec<Error>) -> Result<Node, Error> {
        source::load_noting(path, warnings)
    }

    /// Returns whether roles are loaded. Otherwise they are left out.
    fn loads_roles(&self) -> bool {
        true
    }

    /// Handles the error about the name of an import that does not lead to a file. If it returns `Ok`, the import is
    /// left out.
    fn unresolved_import(&self, _name: &Node, error: Error) -> Result<(), Error> {
        Err(error)
    }

    /// Learns that a file imports another one, before that is loaded.
    fn import(&self, _from: &Path, _file: &Path) {}

    /// Returns the names of all modules, for suggestions.
    fn modules(&self) -> Vec<String>;

    /// Adds the modules and plugins next to a playbook or in a role.
    fn add_plugins(&self, _place: &Path) {}

    /// Returns the directories of an installed collection, in the order in which they are searched.
    fn collection(&self, _namespace: &str, _name: &str) -> Vec<PathBuf> {
        Vec::new()
    }

    /// Returns whether mistakes that Ansible overlooks are overlooked.
    fn is_lenient(&self) -> bool {
        false
    }

    /// Returns whether tasks of included files are checked like those of the playbook.
    fn is_strict(&self) -> bool {
        false
    }

    /// Handles the error about a module that does not exist, or only in Ansible. If it returns `Ok`, the task
    /// fails when it runs.
    fn missing_module(&self, error: Error, is_in_ansible: bool) -> Result<(), Error> {
        if is_in_ansible { Ok(()) } else { Err(error) }
    }

    /// Handles an error that Ansible finds only when the task runs. If it returns `Ok`, the playbook is loaded.
    fn task_error(&self, error: Error) -> Result<(), Error> {
        Err(error)
    }

    /// Handles a mistake that Ansible overlooks, and that does no harm. If it returns `Ok`, the playbook runs as with Ansible.
    fn overlooked(&self, error: Error) -> Result<(), Error> {
        self.task_error(error)
    }

    /// Handles an error in the arguments of a task with these keywords, like [`Names::task_error`].
    fn argument_error(&self, error: Error, _keywords: &Keywords) -> Result<(), Error> {
        self.task_error(error)
    }

    /// Checks the syntax of the templates in a value.
    fn check_template(&self, node: &Node) -> Result<(), Error>;

    /// Checks the syntax of a condition (`when`, `until` …).
    fn check_condition(&self, node: &Node) -> Result<(), Error>;

    /// Returns whether a lookup exists, for `with_` loops.
    fn has_lookup(&self, _name: &str) -> bool {
        true
    }

    /// Renders the name of a file to import. `vars` are the variables of the play and its blocks,
    /// outermost first, because host variables are not known yet.
    fn file_name(&self, node: &Node, _vars: &[Arc<Layer>]) -> Result<String, Error> {
        match node.as_str() {
            Some(name) if !is_template(node) => Ok(name.to_owned()),
            Some(name) => Err(node
                .span
                .error(format!("Error when evaluating variable in import path: {name}."))
                .with_help("use include_tasks, which can use all variables")),
            None => {
                Err(node.span.error(format!("a file name must be a string, not {}", node.kind())))
            }
        }
    }

    /// Returns additional directories of roles.
    fn roles_path(&self) -> Vec<PathBuf> {
        Vec::new()
    }

    /// Returns whether the variables of roles are private to them by default.
    fn private_role_vars(&self) -> Option<bool> {
        None
    }

    /// Reports something that is valid but most likely a mistake.
    fn warn(&self, _warning: Error) {}
}
