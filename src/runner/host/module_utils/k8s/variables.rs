//! The environment in which a cluster is chosen.

use std::collections::BTreeMap;
use std::path::PathBuf;

use crate::module_utils::shell_words::{expand_user, expand_variables};

/// Variables of a process, overridden by those of a task.
#[derive(Clone, Default)]
pub struct Variables {
    values: BTreeMap<String, String>,
    /// The variables that the task has set.
    pub(super) of_task: BTreeMap<String, String>,
    /// Start of relative paths.
    directory: PathBuf,
}

impl Variables {
    /// Combines the variables of this process with those of a task.
    pub fn new(of_task: &BTreeMap<String, String>) -> Self {
        let inherited = std::env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        });
        let values = inherited.chain(of_task.clone()).collect();
        Self { values, ..Self::from_task(of_task) }
    }

    /// Takes only the variables of a task.
    pub fn from_task(of_task: &BTreeMap<String, String>) -> Self {
        Self { values: of_task.clone(), of_task: of_task.clone(), directory: PathBuf::new() }
    }

    /// Lets relative paths start at another directory than the current one.
    pub fn with_directory(self, directory: Option<PathBuf>) -> Self {
        Self { directory: directory.unwrap_or_default(), ..self }
    }

    /// Returns a variable, unless it is empty.
    pub fn get(&self, name: &str) -> Option<String> {
        self.values.get(name).filter(|value| !value.is_empty()).cloned()
    }

    /// Returns the file of a path, in which `~` and `$NAME` are expanded.
    pub fn path(&self, path: &str) -> PathBuf {
        self.directory.join(expand_user(&expand_variables(path, &self.values), &self.values))
    }
}
