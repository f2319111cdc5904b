//! Context in which an action runs.

use std::any::Any;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use serde_json::{Map, Value as Json};

use super::session::Session;
use super::{Error, Failure, Milestone, Outcome};
use crate::events::Event;
use crate::journal::Access;
use crate::source::Span;
use crate::template::{Scope, Templar, Value, Variable, python_text};
use crate::transport::{
    Agent, Become, ConnectionError, Contents, Endpoint, FileSource, Pending, Pool,
};
use crate::vars::TaskScope;
use kup_host::agent::protocol::{Job, Request};
use kup_host::module_utils::{Progress, Proof, Reply};

/// Context of one execution of an action on one host.
pub struct Context {
    /// The host that the task is for (`inventory_hostname`).
    pub host: String,
    /// Name of the task in the output.
    pub task: String,
    /// True in check mode: report changes without making them.
    pub check: bool,
    pub diff: bool,
    pub verbosity: u8,
    /// Time limit of the task in seconds; None for no limit.
    pub timeout: Option<u64>,
    /// True if the engine retries the task after a failure (`until`, `retries`).
    pub is_retried: bool,
    pub environment: BTreeMap<String, String>,
    pub scope: Arc<dyn Scope>,
    pub templar: Templar,
    /// Host on which the task acts (another host if the task is delegated).
    pub remote: Remote,
    /// Directories in which `files/`, `templates/` and relative paths are searched, nearest first.
    pub search: Vec<PathBuf>,
    pub session: Arc<Session>,
    /// Cluster that the arguments of the task select.
    pub access: Access,

    /// True in the user's own plays, false in the built-in playbooks, their copies and hooks.
    pub is_of_user: bool,
    /// The task's arguments as rendered, before they became JSON.
    pub rendered: Value,
    /// Position of the task in its file.
    pub span: Option<Span>,
    /// The variables of the task, if the run's supervisor follows it.
    pub supervised: Option<TaskScope>,
    effects: Mutex<Vec<Effect>>,
    milestones: Mutex<Vec<Milestone>>,
    proofs: Mutex<Vec<Proof>>,
    /// State that the run's extension keeps for this task.
    pub extension: OnceLock<Box<dyn Any + Send + Sync>>,
}

/// A change to the run itself, applied by the engine after the task.
#[derive(Clone, Debug)]
pub enum Effect {
    /// Variables set by include_vars.
    Included(Vec<(String, Variable)>),
    /// Variables set by set_fact.
    Variables(Vec<(String, Variable)>),
    /// Facts that persist beyond the play (`cacheable`).
    Facts(Map<String, Json>),
    /// Values that replace extra variables until the playbook is repeated.
    Chosen(Map<String, Json>),
    /// A change of the state that the run's supervisor keeps.
    State(Json),
    /// Such a change that also counts if the task fails.
    Fact(Json),
    AddHost {
        name: String,
        groups: Vec<String>,
        variables: Vec<(String, Variable)>,
    },
    GroupBy {
        group: String,
        parents: Vec<String>,
    },
}

impl Effect {
    /// Returns the variables that the effect sets on the host.
    pub fn variables(&self) -> Vec<(String, Variable)> {
        match self {
            Self::Included(variables) | Self::Variables(variables) => variables.clone(),
            Self::Facts(_)
            | Self::Chosen(_)
            | Self::State(_)
            | Self::Fact(_)
            | Self::AddHost { .. }
            | Self::GroupBy { .. } => Vec::new(),
        }
    }
}

impl Context {
    #[allow(clippy::too_many_arguments)] // A context needs all of them.
    pub fn new(
        host: String,
        task: String,
        flags: Flags,
        environment: BTreeMap<String, String>,
        scope: Arc<dyn Scope>,
        templar: Templar,
        remote: Remote,
        search: Vec<PathBuf>,
        session: Arc<Session>,
    ) -> Self {
        let Flags { check, diff, verbosity, timeout, is_retried } = flags;
        let effects = Mutex::default();
        Self {
            host,
            task,
            check,
            diff,
            verbosity,
            timeout,
            is_retried,
            environment,
            scope,
            templar,
            remote,
            search,
            session,
            rendered: Value::UNDEFINED,
            span: None,
            supervised: None,
            access: Access::default(),

            is_of_user: false,
            effects,
            milestones: Mutex::default(),
            proofs: Mutex::default(),
            extension: OnceLock::new(),
        }
    }

    /// Returns the context for another module of the same task.
    pub fn with_check(&self, check: bool) -> Self {
        let Self { diff, verbosity, timeout, is_retried, .. } = *self;
        let flags = Flags { check, diff, verbosity, timeout, is_retried };
        let context = Self::new(
            self.host.clone(),
            self.task.clone(),
            flags,
            self.environment.clone(),
            self.scope.clone(),
            self.templar.clone(),
            self.remote.clone(),
            self.search.clone(),
            self.session.clone(),
        );
        Self { is_of_user: self.is_of_user, ..context }
    }

    /// Returns the options of the run that a suggested command needs, each with a space before it.
    pub fn repeated_options(&self) -> String {
        match self.scope.lookup("kup_play_options") {
            Some(Variable::Data(options)) => format!(" {options}").trim_end().to_owned(),
            _ => String::new(),
        }
    }

    /// Returns a host, with the privileges of the task. The extension can know it by another name.
    pub fn other_host(&self, name: &str) -> Result<Remote, Error> {
        let host = self.session.extension.host_name(self, name)?;
        if self.remote.host == host {
            return Ok(self.remote.clone());
        }
        Ok(self.session.hosts.remote(&host, self.remote.become_.as_ref())?)
    }

    /// Prints a message while the task runs.
    pub fn message(&self, text: String) {
        self.session.events.emit(Event::Message { text });
    }

    /// Prints a question, which the user answers on the terminal.
    pub fn ask(&self, text: String) {
        self.session.events.emit(Event::Question { text });
    }

    /// Renders a variable's name, which may be a template.
    pub(crate) fn variable_name(&self, name: &str) -> Result<String, Error> {
        Ok(match self.templar.is_template(name) {
            true => python_text(&self.templar.render_text(name, None, &self.scope)?),
            false => name.to_owned(),
        })
    }

    pub fn effect(&self, effect: Effect) {
        self.effects.lock().unwrap_or_else(PoisonError::into_inner).push(effect);
    }

    pub(crate) fn take_effects(&self) -> Vec<Effect> {
        std::mem::take(&mut self.effects.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Keeps the milestones of an attempt for reports, and its proofs for the supervisor.
    pub(crate) fn keep_outcome(&self, outcome: &Result<Outcome, Error>) {
        let reached = super::milestones(outcome).iter().cloned();
        self.milestones.lock().unwrap_or_else(PoisonError::into_inner).extend(reached);

        let proofs = outcome.iter().flat_map(|outcome| &outcome.proofs).cloned().collect();
        *self.proofs.lock().unwrap_or_else(PoisonError::into_inner) = proofs;
    }

    /// Adds a milestone to those of the task's own outcome.
    pub fn reach(&self, milestone: Milestone) {
        self.milestones.lock().unwrap_or_else(PoisonError::into_inner).push(milestone);
    }

    pub(crate) fn take_proofs(&self) -> Vec<Proof> {
        std::mem::take(&mut self.proofs.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn take_milestones(&self) -> Vec<Milestone> {
        std::mem::take(&mut self.milestones.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Reports the status of a long-running task; printed with `-v`.
    pub fn progress(&self, message: impl Into<String>) {
        self.emit_progress(message.into(), 1);
    }

    /// Reports a status that is always printed, because nothing else explains the delay.
    pub fn urgent(&self, message: impl Into<String>) {
        self.emit_progress(message.into(), 0);
    }

    /// Reports details that Ansible prints only with `-vvv`.
    pub(crate) fn detail(&self, message: impl Into<String>) {
        self.emit_progress(message.into(), 3);
    }

    fn emit_progress(&self, message: String, verbosity: u8) {
        let event = Event::Progress { host: self.host.clone(), message, verbosity };
        self.session.events.emit(event);
    }

    /// Runs a module on the task's host.
    pub async fn module(
        &self,
        name: &str,
        arguments: Map<String, Json>,
        files: Vec<(String, FileSource)>,
    ) -> Result<Outcome, Error> {
        let progress = self.host_progress();
        Ok(self.remote.call_with_progress(self.request(name, arguments), files, progress).await??)
    }

    /// Returns the receiver for the status of a host module.
    pub(super) fn host_progress(&self) -> Progress {
        let (events, host) = (self.session.events.clone(), self.host.clone());
        Progress::new(move |message| {
            let (host, message) = (host.clone(), message.to_owned());
            events.emit(Event::Progress { host, message, verbosity: 1 });
        })
    }

    /// Starts a module in the background on the task's host; the result contains the job id.
    pub async fn job(
        &self,
        name: &str,
        arguments: Map<String, Json>,
        files: Vec<(String, FileSource)>,
        job: Job,
    ) -> Result<Outcome, Error> {
        let request = Request { job: Some(job), ..self.request(name, arguments) };
        Ok(self.remote.call(request, files).await??)
    }

    /// Applies the task's `timeout` to an operation of the action itself.
    pub(crate) async fn in_time<T>(
        &self,
        name: &str,
        doing: impl Future<Output = T>,
    ) -> Result<T, Error> {
        let Some(seconds) = self.timeout else { return Ok(doing.await) };
        let done = tokio::time::timeout(Duration::from_secs(seconds), doing).await;
        done.map_err(|_| Failure::timed_out(name, seconds).into())
    }

    /// Creates the request that runs a module.
    pub fn request(&self, name: &str, arguments: Map<String, Json>) -> Request {
        Request {
            module: name.to_owned(),
            arguments,
            check: self.check,
            diff: self.diff,
            environment: self.environment.clone(),
            timeout: self.timeout,
            ..Request::default()
        }
    }
}

/// Execution options of a task, from its keywords and the command line.
#[derive(Clone, Copy, Debug)]
pub struct Flags {
    pub check: bool,
    pub diff: bool,
    pub verbosity: u8,
    pub timeout: Option<u64>,
    pub is_retried: bool,
}

/// A host, and the user to run as.
#[derive(Clone)]
pub struct Remote {
    pub host: String,
    pub endpoint: Endpoint,
    pub become_: Option<Become>,
    /// Environment variables of all modules on this host, whichever host the task is for.
    pub environment: BTreeMap<String, String>,
    pub pool: Arc<Pool>,
}

impl Remote {
    /// Returns a local address that leads to an address as seen from the host.
    pub async fn forward(&self, host: &str, port: u16) -> Result<(String, u16), Error> {
        let address = self.pool.forward(&self.endpoint, self.become_.as_ref(), host, port).await;
        Ok(address.map_err(|error| error.with_host(&self.host))?)
    }

    /// Returns the host's agent, and starts it if necessary.
    pub async fn agent(&self) -> Result<Arc<Agent>, ConnectionError> {
        let agent = self.pool.agent(&self.endpoint, self.become_.as_ref()).await;
        agent.map_err(|error| error.with_host(&self.host))
    }

    /// Sends a request to the host's agent and returns the result.
    pub async fn call(
        &self,
        request: Request,
        files: Vec<(String, FileSource)>,
    ) -> Result<Reply, ConnectionError> {
        self.call_with_progress(request, files, Progress::default()).await
    }

    pub(super) async fn call_with_progress(
        &self,
        request: Request,
        files: Vec<(String, FileSource)>,
        progress: Progress,
    ) -> Result<Reply, ConnectionError> {
        if let Some(user) = removed_user(&request) {
            self.pool.stop_agents(&self.endpoint, user).await;
        }
        let request = self.with_environment(request);
        let reply = self.agent().await?.call_with_progress(request, files, progress).await;
        reply.map_err(|error| error.with_host(&self.host))
    }

    /// Sends requests to the host's agent to run in order, each with the contents of its files.
    pub(crate) async fn call_in_order(
        &self,
        requests: Vec<(Request, Contents)>,
    ) -> Result<Vec<Pending>, ConnectionError> {
        for user in requests.iter().filter_map(|(request, _)| removed_user(request)) {
            self.pool.stop_agents(&self.endpoint, user).await;
        }
        let requests =
            requests.into_iter().map(|(request, files)| (self.with_environment(request), files));
        let requests = requests.collect();
        let pending = self.agent().await?.call_in_order(requests).await;
        pending.map_err(|error| error.with_host(&self.host))
    }

    fn with_environment(&self, mut request: Request) -> Request {
        request.environment.extend(self.environment.clone());
        request
    }
}

/// Returns the user whom a request removes, according to its module.
fn removed_user(request: &Request) -> Option<&str> {
    let module = kup_host::modules::ANSIBLE_MODULES.find(&request.module)?;
    (module.removed_user)(&request.arguments)
}
