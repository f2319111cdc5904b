//! Actions: the part of a module that runs on this machine. They render templates, read local
//! files, and call host modules for operations on hosts.

pub mod access;
mod add_host;
mod argument_spec;
mod assemble;
mod assert;
pub mod call;
mod confirm;
mod context;
mod copy;
mod debug;
mod extension;
mod fail;
pub mod fetch;
pub mod files;
mod group_by;
mod include_vars;
pub mod keyboard;
pub mod output;
mod pause;
mod raw;
pub mod reboot;
mod registry;
mod script;
mod session;
mod set_fact;
mod set_stats;
mod synchronize;
pub mod template;
mod unarchive;
mod undo;
mod uri;
mod validate_argument_spec;
mod wait_for_connection;

use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value as Json, json};

use crate::events::{INTERRUPTION, PARTIAL};
use crate::journal::Interruption;
use crate::transport::{ConnectionError, Contents, FileSource};
pub use context::{Context, Effect, Flags, Remote};
pub use extension::{BreakLock, Conclusion, Extension, RunStart, StartExtension};
pub use kup_host::module_utils::k8s::Library;
pub use kup_host::module_utils::{
    ClusterEffect, Declaration, Failure, FailureKind, Group, Locking, Milestone, Needs, Outcome,
    Part, Quirks, ReadFile, Repeat, hinted,
};
use kup_host::module_utils::{Module, Spec};
pub use registry::Registry;
use registry::sender;
pub use registry::spec;
pub use registry::{OnController, Runner};
pub use session::{Hosts, Session};
pub use undo::Undo;

/// Key in the result of a failed item after which its loop runs no others.
pub(crate) const LAST_ITEM: &str = "_ansible_last_item";

/// The runner's actions. To add an action, declare it above and add it here.
pub static ACTIONS: &[Spec<OnController>] = &[
    spec::<add_host::AddHost>(),
    spec::<assemble::Assemble>(),
    spec::<assert::Assert>(),
    spec::<confirm::Confirm>(),
    spec::<copy::Copy>(),
    spec::<debug::Debug>(),
    spec::<fail::Fail>(),
    spec::<fetch::Fetch>(),
    spec::<group_by::GroupBy>(),
    spec::<include_vars::IncludeVars>(),
    spec::<pause::Pause>(),
    spec::<raw::Raw>(),
    spec::<reboot::Reboot>(),
    spec::<script::Script>(),
    spec::<set_fact::SetFact>(),
    spec::<set_stats::SetStats>(),
    spec::<synchronize::Synchronize>(),
    spec::<template::Template>(),
    sender::<unarchive::Unarchive>(),
    sender::<uri::Uri>(),
    spec::<validate_argument_spec::ValidateArgumentSpec>(),
    spec::<wait_for_connection::WaitForConnection>(),
];

/// Key that marks a result as secret, regardless of the task's `no_log`.
pub(crate) const SECRET: &str = "_ansible_no_log";

/// An action: its arguments, and the operation that uses them. It is declared like a
/// [`kup_host::module_utils::Module`].
pub trait Action: DeserializeOwned + JsonSchema + Send {
    const DECLARATION: Declaration;
    /// Argument that receives the free-form text of a task, if any.
    const FREE_FORM: Option<&'static str> = None;
    /// True if the action runs once for all hosts of a batch (pause, add_host).
    const ONCE: bool = false;
    /// True if Ctrl-C stops the action immediately. Actions that change hosts are completed first.
    const INTERRUPTIBLE: bool = false;

    /// True if the action also accepts `kubeconfig` and `context`, which become [`Context::access`].
    const NAMES_CLUSTER: bool = false;
    /// Schemas of its results, for the reference.
    const RESULTS: &'static [kup_host::module_utils::SchemaOf] = &[];

    const NEEDS: Needs<Self> = None;
    /// True if [`Action::ahead`] may return a request.
    const GOES_AHEAD: bool = false;

    /// Returns the effect of running this task again.
    fn repeat(&self) -> Repeat {
        Self::DECLARATION.repeat
    }

    fn run(self, context: &Context) -> impl Future<Output = Result<Outcome, Error>> + Send;

    /// Returns the request to the host, if the action consists only of that. It can then be sent
    /// before the task's turn in a loop.
    ///
    /// # Errors
    /// The errors that running the action would return.
    fn ahead(&self, _context: &Context) -> Result<Option<HostCall>, Error> {
        Ok(None)
    }
}

/// A request to a host.
pub struct HostCall {
    pub module: &'static str,
    pub arguments: Map<String, Json>,
    pub files: Contents,
}

/// Files to send, each with the name of its argument.
pub type Files = Vec<(String, FileSource)>;

/// An action that only sends local files to the host module with the same name.
pub(crate) trait Sends {
    type Module: Module;
    /// False if the action refuses to run in check mode, as in Ansible.
    const CHECKS: bool = true;

    /// Adapts the arguments for the host, and returns the files to send. On the host, each argument
    /// with a file becomes the path of the transferred file.
    fn prepare(arguments: &mut Map<String, Json>, context: &Context) -> Result<Files, Error>;
}

/// Reason why an action failed.
#[derive(Clone, Debug, PartialEq)]
pub enum Error {
    Failed(Failure),
    Unreachable(String),
}

impl Error {
    pub fn failed(msg: impl Into<String>) -> Self {
        Self::Failed(Failure::new(msg))
    }

    /// Marks a failure of a task that may already have made changes.
    pub fn partial(self) -> Self {
        match self {
            Self::Failed(failure) => Self::Failed(failure.with(PARTIAL, true)),
            Self::Unreachable(msg) => Self::Unreachable(msg),
        }
    }

    /// Returns the cause with the hints.
    pub fn message(self) -> String {
        self.to_string()
    }

    /// Returns the failure, for callers that treat an unreachable host like any other.
    pub fn into_failure(self) -> Failure {
        match self {
            Self::Failed(failure) => failure,
            Self::Unreachable(msg) => Failure::from_message(&msg),
        }
    }
}

impl std::fmt::Display for Error {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Failed(failure) => write!(f, "{failure}"),
            Self::Unreachable(msg) => f.write_str(msg),
        }
    }
}

/// Returns the milestones that a module has reached, even if it failed later.
pub fn milestones(outcome: &Result<Outcome, Error>) -> &[Milestone] {
    match outcome {
        Ok(outcome) => &outcome.milestones,
        Err(Error::Failed(failure)) => &failure.milestones,
        Err(Error::Unreachable(_)) => &[],
    }
}

/// Creates the failure of a task that was interrupted.
pub fn interrupted(reason: Interruption) -> Failure {
    Failure::new(reason.to_string()).with(INTERRUPTION, json!(reason))
}

impl<T: Into<Failure>> From<T> for Error {
    fn from(failure: T) -> Self {
        Self::Failed(failure.into())
    }
}

impl From<ConnectionError> for Error {
    fn from(error: ConnectionError) -> Self {
        match error {
            ConnectionError::Become(msg) | ConnectionError::Missing(msg) => {
                Self::Failed(Failure::from_message(&msg))
            }
            ConnectionError::Unreachable(msg) | ConnectionError::Agent(msg) => {
                Self::Unreachable(msg)
            }
            ConnectionError::Lost { .. } => Self::Unreachable(error.to_string()),
        }
    }
}
