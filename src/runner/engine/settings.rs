//! Settings of a run.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::supervisor::Supervisor;
use crate::actions::{BreakLock, Registry, StartExtension};
use crate::inventory::{ClusterSource, Pattern};
use crate::playbook::{Overlay, Play, Task};
use crate::secret::Secret;
use crate::settings::Config;
use crate::vars::{Declarations, FactCache};

/// Names of the settings that playbooks use.
pub type UsedSettings = BTreeSet<&'static str>;

/// Settings of a run, from the command line and the configuration.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// Source of the settings that the command line does not set.
    pub config: Arc<Config>,
    pub modules: Registry,
    pub extension: Option<Arc<dyn StartExtension>>,
    pub cluster_source: Option<&'static dyn ClusterSource>,
    /// Returns the settings of the built-in playbooks.
    pub declarations: Option<fn() -> &'static Declarations>,
    pub inventory: Vec<String>,
    /// The first playbook is built in, so the inventory can override all its variables.
    pub playbook_is_built_in: bool,
    /// Directory whose variables apply unless the inventory has its own.
    pub working_dir: Option<PathBuf>,
    pub overlay: Option<Overlay>,
    /// Environment variables of all tasks, below those of the keyword.
    pub environment: BTreeMap<String, String>,
    /// Settings that all modules on a host get with that host's value: each with its environment variable, which has JSON.
    pub host_settings: &'static [(&'static str, &'static str)],
    /// Settings of the built-in playbooks that the run uses: they have defaults, and their values are checked.
    /// None for other playbooks.
    pub used_settings: Option<UsedSettings>,
    /// Keeps the state of the run, if its playbooks are built in or a copy.
    pub supervisor: Option<Arc<dyn Supervisor>>,
    /// Files with the user's own plays in a run that also has built-in ones or copies of them.
    pub unrelated_playbooks: BTreeSet<PathBuf>,
    /// The program was called by one of Ansible's names.
    pub is_ansible: bool,
    pub limit: Option<Pattern>,
    pub tags: Vec<String>,
    pub skip_tags: Vec<String>,
    pub check: bool,
    pub diff: bool,
    /// Maximum size in bytes of a file that is shown as a diff.
    pub diff_limit: u64,
    /// Maximum number of hosts that run tasks concurrently.
    pub forks: usize,
    /// In a play with `serial`, all hosts of a batch run a task concurrently, also beyond `forks`.
    pub fills_batches: bool,
    pub verbosity: u8,
    pub user: Option<String>,
    pub private_key: Option<PathBuf>,
    pub port: Option<u16>,
    pub connection: Option<String>,
    /// Connection timeout in seconds.
    pub timeout: u64,
    /// Login password for hosts that have no password of their own.
    pub password: Option<Secret>,
    pub ssh_executable: Option<String>,
    pub ssh_args: Option<String>,
    pub ssh_common_args: Option<String>,
    pub ssh_extra_args: Option<String>,
    /// Number of times that a failed connection is retried.
    pub ssh_retries: u64,
    pub host_key_checking: bool,
    pub become_: bool,
    pub become_method: Option<String>,
    pub become_user: Option<String>,
    pub become_password: Option<Secret>,
    pub force_handlers: bool,
    /// Strategy of plays without `strategy`.
    pub strategy: Option<String>,
    /// Name of the first task to run, or a glob that matches it.
    pub start_at_task: Option<String>,
    /// Ask before each task.
    pub step: bool,
    /// Value of `any_errors_fatal` for plays without it.
    pub any_errors_fatal: bool,
    /// Value of `no_log` for tasks without it.
    pub no_log: bool,
    /// Interval in seconds at which tasks with `async` are polled.
    pub poll_interval: f64,
    /// Time limit of a task in seconds.
    pub task_timeout: Option<u64>,
    /// Merge mappings recursively instead of replacing them.
    pub merge_hashes: bool,
    /// Open the debugger for each task that fails.
    pub debugger: bool,
    /// Do not open the debugger for ignored failures.
    pub debugger_ignores_errors: bool,
    /// Pass the arguments of tasks to reporters.
    pub show_arguments: bool,
    /// Also define facts as variables, with the prefix `ansible_`.
    pub inject_facts: bool,
    /// Hide variables of roles from the rest of the play. `None` if not configured.
    pub private_role_vars: Option<bool>,
    pub error_on_missing_handler: bool,
    /// Directories with roles, in addition to those of the playbook.
    pub roles_path: Vec<PathBuf>,
    /// Directories with modules, in addition to those of the playbook.
    pub module_path: Vec<PathBuf>,
    /// Filters, tests, lookups and Ansible's library for modules never run in Python.
    pub no_python_plugins: bool,
    /// The user's modules, filters and tests in Python override built-in ones.
    pub prefers_python: bool,
    pub gathering: Gathering,
    /// Modules that gather facts; `smart` chooses the one for the host.
    pub facts_modules: Vec<String>,
    pub fact_cache: Option<FactCache>,
    /// Delete cached facts first.
    pub flush_cache: bool,
    /// Write lost hosts to a file: in this directory, or next to the playbook.
    pub retry_files: Option<Option<PathBuf>>,
    /// Path of the ansible.cfg that was read.
    pub config_file: Option<PathBuf>,
    /// Options that later commands for the same cluster need too.
    pub repeated_options: String,
    /// Write a line about the run to the log of each host.
    pub logs_on_hosts: bool,
    /// Collect the problems of all tasks instead of stopping at the first.
    pub lists_problems: bool,
    /// Errors that Ansible finds only when a task runs are warnings.
    pub lists_like_ansible: bool,
    /// Whether the run may take a cluster lock from another run.
    pub break_lock: BreakLock,
}

impl Settings {
    /// Returns the file that a path means in the file `from`.
    pub(super) fn locate(&self, from: &Path, path: PathBuf) -> PathBuf {
        match &self.overlay {
            Some(overlay) => overlay.locate(from, path),
            None => path,
        }
    }

    /// Returns the supervisor of the run if it follows the tasks in a file.
    pub fn supervisor_of(&self, file: &Path) -> Option<&dyn Supervisor> {
        self.supervisor.as_deref().filter(|supervisor| supervisor.supervises(file))
    }

    /// Returns whether everything that Ansible runs is run. An upgrade does not begin with a task that would fail.
    pub(super) fn is_lenient(&self) -> bool {
        self.is_ansible && self.used_settings.is_none()
    }

    /// Returns the directory in which the local tasks of a play run; `None` for the current one, from which the paths in
    /// the settings of the built-in playbooks start.
    pub(super) fn local_directory(&self, play: &Play) -> Option<PathBuf> {
        self.is_users_play(play).then(|| play.directory())
    }

    /// Returns whether a play is neither built in nor a copy. Only such a play takes its strategy, and whether errors are
    /// fatal, from the configuration.
    pub(super) fn is_users_play(&self, play: &Play) -> bool {
        self.used_settings.is_none() || self.unrelated_playbooks.contains(play.span.path())
    }

    /// Returns whether a task is from a playbook, a role or a hook of the user. Only such a task takes `no_log` and its
    /// time limit from the configuration.
    pub(super) fn is_users_task(&self, task: &Task) -> bool {
        let file = task.span.path();
        self.supervisor_of(file).is_none() || self.unrelated_playbooks.contains(file)
    }
}

/// When to gather facts in plays without `gather_facts`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Gathering {
    #[default]
    Implicit,
    Explicit,
    /// Only from hosts without known facts.
    Smart,
}
