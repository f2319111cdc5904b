//! Actions: the part of a module that runs on this machine. They render templates, read local
//! files, use the Kubernetes API, and call host modules for operations on hosts.

mod add_host;
mod argument_spec;
mod assemble;
mod assert;
pub(crate) mod call;
pub(crate) mod cluster;
pub(crate) mod cluster_choice;
mod confirm;
mod context;
pub(crate) mod control_planes;
mod copy;
mod debug;
pub(crate) mod decrypted_copy;
pub(crate) mod diagnosis;
mod fail;
pub(crate) mod fetch;
pub(crate) mod files;
mod group_by;
mod helm_info;
mod include_vars;
pub(crate) mod k8s;
mod keyboard;
pub(crate) mod lock;
mod lock_cluster;
mod node_names;
pub(crate) mod node_test;
pub(crate) mod output;
mod pause;
mod raw;
pub(crate) mod reboot;
pub(crate) mod rebooting;
mod registry;
mod requests;
mod script;
pub(crate) mod selectors;
mod session;
mod set_fact;
mod set_stats;
pub(crate) mod stop;
mod synchronize;
mod template;
mod tunnels;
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
use crate::template::TemplateError;
use crate::transport::{ConnectionError, Contents, FileSource};
pub(crate) use context::{Context, Effect, Flags, Remote};
pub(crate) use kup_host::module_utils::k8s::Library;
pub(crate) use kup_host::module_utils::{
    ClusterEffect, Declaration, Failure, Group, Locking, Milestone, Needs, Outcome, Part, Quirks,
    ReadFile, Repeat,
};
use kup_host::module_utils::{Module, Spec};
pub(crate) use node_names::NodeNames;
pub(crate) use registry::Registry;
use registry::sender;
pub(crate) use registry::spec;
pub(crate) use registry::{OnController, Runner};
pub(crate) use session::{Hosts, Roles, Session};

/// The actions that are not part of the upgrade. To add an action, declare it above and add it here.
pub(crate) static ACTIONS: &[Spec<OnController>] = &[
    spec::<add_host::AddHost>(),
    spec::<assemble::Assemble>(),
    spec::<assert::Assert>(),
    spec::<confirm::Confirm>(),
    spec::<copy::Copy>(),
    spec::<debug::Debug>(),
    spec::<fail::Fail>(),
    spec::<fetch::Fetch>(),
    spec::<group_by::GroupBy>(),
    spec::<helm_info::HelmInfo>(),
    spec::<include_vars::IncludeVars>(),
    spec::<k8s::K8s>(),
    spec::<k8s::K8sClusterInfo>(),
    spec::<k8s::K8sJsonPatch>(),
    spec::<k8s::K8sLog>(),
    spec::<k8s::K8sRollback>(),
    spec::<k8s::K8sScale>(),
    spec::<k8s::K8sService>(),
    spec::<k8s::K8sTaint>(),
    spec::<k8s::info::K8sInfo>(),
    spec::<k8s::kubectl_drain::K8sDrain>(),
    spec::<k8s::kubectl_drain::KubectlDrain>(),
    spec::<lock_cluster::LockCluster>(),
    spec::<node_test::NodeTest>(),
    spec::<pause::Pause>(),
    spec::<raw::Raw>(),
    spec::<reboot::Reboot>(),
    spec::<k8s::Rollout>(),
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
pub(crate) trait Action: DeserializeOwned + JsonSchema + Send {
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
pub(crate) struct HostCall {
    pub module: &'static str,
    pub arguments: Map<String, Json>,
    pub files: Contents,
}

/// Files to send, each with the name of its argument.
pub(crate) type Files = Vec<(String, FileSource)>;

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
pub(crate) enum Error {
    Failed(Failure),
    Unreachable(String),
}

impl Error {
    pub(crate) fn failed(msg: impl Into<String>) -> Self {
        Self::Failed(Failure::new(msg))
    }

    /// Marks a failure of a task that may already have made changes.
    pub(crate) fn partial(self) -> Self {
        match self {
            Self::Failed(failure) => Self::Failed(failure.with(PARTIAL, true)),
            Self::Unreachable(msg) => Self::Unreachable(msg),
        }
    }

    pub(crate) fn message(self) -> String {
        let (Self::Failed(Failure { msg, .. }) | Self::Unreachable(msg)) = self;
        msg
    }
}

/// Returns the milestones that a module has reached, even if it failed later.
pub(crate) fn milestones(outcome: &Result<Outcome, Error>) -> &[Milestone] {
    match outcome {
        Ok(outcome) => &outcome.milestones,
        Err(Error::Failed(failure)) => &failure.milestones,
        Err(Error::Unreachable(_)) => &[],
    }
}

/// Creates the failure of a task that was interrupted.
pub(crate) fn interrupted(reason: Interruption) -> Failure {
    Failure::new(reason.to_string()).with(INTERRUPTION, json!(reason))
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

impl From<TemplateError> for Error {
    fn from(error: TemplateError) -> Self {
        Self::Failed(error.into())
    }
}

impl From<ConnectionError> for Error {
    fn from(error: ConnectionError) -> Self {
        match error {
            ConnectionError::Become(msg) | ConnectionError::Missing(msg) => {
                Self::Failed(Failure::new(msg))
            }
            ConnectionError::Unreachable(msg) | ConnectionError::Agent(msg) => {
                Self::Unreachable(msg)
            }
        }
    }
}
