//! The supervisor of a run: it keeps the state of a procedure, such as an upgrade, of which the
//! engine knows nothing.

use std::path::Path;
use std::sync::Arc;

use serde_json::{Map, Value as Json};

use crate::playbook::{Play, Task};
use crate::source::Node;
use crate::template::Scope;
use crate::vars::{StateVariable, TaskScope};
use kup_host::module_utils::spec::NeedsOf;
use kup_host::module_utils::{Failure, Milestone, Proof};

/// Follows the tasks of a procedure's files. The user's own files, such as hooks, can only read its
/// variable.
pub trait Supervisor: StateVariable {
    /// Returns whether a file belongs to the procedure.
    fn supervises(&self, file: &Path) -> bool;

    /// Lets a file belong to the procedure, because one of its files imports it.
    fn adopt(&self, file: &Path);

    /// Returns whether a task of the procedure is one of the built-in playbooks, and not one that a user has added.
    fn is_built_in(&self, task: &Task) -> bool;

    /// Returns the arguments that a module gets unless its task has them.
    fn default_arguments(&self, module: &str) -> Option<Node>;

    /// Returns whether a play runs even if it is before the task of `--start-at-task`.
    fn is_essential(&self, play: &Play, scope: &Arc<dyn Scope>) -> bool;

    /// Learns the supervised tasks of the next play, each with the reason if it is left out.
    fn begin_play(&self, tasks: &[(&Task, Option<Omission>)]);

    /// Decides whether a module may run. Returns what reports have to say about that.
    ///
    /// # Errors
    /// The reason why it must not run.
    fn admit(&self, call: &Call<'_>) -> Result<Vec<Milestone>, Failure>;

    /// Returns the changes of the state that follow from a module's proofs. The engine journals
    /// them, and passes them to [`Self::apply`].
    ///
    /// # Errors
    /// The task's arguments do not have the expected form.
    fn changes(&self, call: &Call<'_>, proofs: Vec<Proof>) -> Result<Vec<Json>, Failure>;

    /// Changes the state, also when a run is resumed.
    ///
    /// # Errors
    /// The change cannot be parsed.
    fn apply(&self, change: &Json) -> Result<(), serde_json::Error>;

    /// Forgets what belongs to one round of the playbook, before `meta: repeat_playbook` begins the next.
    fn begin_round(&self);
}

/// A built-in module with its rendered arguments, on a host.
#[derive(Debug)]
pub struct Call<'a> {
    pub module: &'static str,
    pub arguments: &'a Map<String, Json>,
    pub needs: Option<NeedsOf>,
    pub scope: &'a TaskScope,
    /// Whether it runs in check mode.
    pub check: bool,
}

/// An option with which the user leaves a task out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Omission {
    Tags,
    /// `--limit` leaves its play without hosts.
    Limit,
    /// `--start-at-task` names a task of its play, or of a later one.
    Start,
}
