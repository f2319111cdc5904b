//! Typed events of a run: the interface between the engine and its observers (terminal, journal,
//! reports). Events never contain secrets: results of `no_log` tasks are censored before they are
//! emitted, and passwords in URLs when they are.

use kup_host::module_utils::{Declaration, Milestone};
use std::sync::Arc;
use std::time::Duration;

use indexmap::IndexMap;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};
use tokio::sync::mpsc::UnboundedSender;

use kup_host::credentials::{hide_in, hide_in_text};

/// Sender of the event stream; cheap to clone.
#[derive(Clone, Debug)]
pub struct Events {
    sender: UnboundedSender<Arc<Event>>,
}

impl Events {
    pub fn new(sender: UnboundedSender<Arc<Event>>) -> Self {
        Self { sender }
    }

    /// Returns a function that emits events, and that does not keep the output open.
    pub fn weak(&self) -> impl Fn(Event) + Send + Sync + use<> {
        let sender = self.sender.downgrade();
        move |event| {
            if let Some(sender) = sender.upgrade() {
                Self::new(sender).emit(event);
            }
        }
    }

    pub fn emit(&self, mut event: Event) {
        event.hide_passwords();
        // The receiver is gone only while the program exits.
        let _ = self.sender.send(Arc::new(event));
    }
}

/// Events of a run, in the order in which they happen.
#[derive(Clone, Debug, Serialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum Event {
    /// A playbook starts.
    PlaybookStarted {
        path: String,
        plays: usize,
    },
    /// A play starts on a batch of hosts (once per batch with `serial`).
    PlayStarted {
        name: String,
        /// `file:line` of the play.
        path: String,
        hosts: Vec<String>,
        check: bool,
    },
    /// The play's pattern matches no hosts.
    NoHostsMatched,
    /// A task starts on its hosts.
    TaskStarted {
        task: Arc<TaskInfo>,
        hosts: usize,
    },
    /// A task starts on one host (for live progress).
    HostStarted {
        task: Arc<TaskInfo>,
        host: String,
    },
    /// The conditions of a task of bookkeeping are true on a host.
    TaskNeeded {
        task: Arc<TaskInfo>,
    },
    /// One item of a loop has finished on a host.
    ItemFinished(HostResult),
    /// A task has finished on a host.
    HostFinished(HostResult),
    /// A task is not run on a host, because it was completed before the run was resumed.
    AlreadyDone,
    /// An include has finished on a host; [`Event::Included`] names the included file.
    IncludeFinished(HostResult),
    /// The condition of `until` is not met, so the task is retried.
    Retrying {
        host: String,
        delegated_to: Option<Delegate>,
        task: Arc<TaskInfo>,
        left: u64,
        result: Map<String, Json>,
    },
    /// `include_tasks` has included a file for these hosts.
    Included {
        file: String,
        hosts: Vec<String>,
        item: Option<String>,
    },
    /// A human-readable status of a long-running task.
    Progress {
        host: String,
        message: String,
        /// Minimum number of `-v` at which the status is printed when there is no live progress
        /// line.
        verbosity: u8,
    },
    /// A prompt on the terminal; the answer follows on the same line.
    Asked {
        text: String,
    },
    /// The prompt of `--step` has been answered.
    Answered {
        text: String,
    },
    /// A line that Ansible prints between results ("Pausing for 1 seconds").
    Message {
        text: String,
    },
    /// A prompt from a running task; the answer follows on separate lines.
    Question {
        text: String,
    },
    /// A task with `async` has been polled and is still running.
    AsyncPoll {
        host: String,
        jid: String,
        finished: u8,
    },
    /// A task with `async` has succeeded.
    AsyncOk {
        host: String,
        jid: String,
    },
    /// A task with `async` has failed.
    AsyncFailed {
        host: String,
        jid: String,
    },
    /// A meta task has taken effect (shown from `-vv` on).
    Meta {
        text: String,
    },
    Warning {
        text: String,
    },
    /// A warning about a host that did not answer. It is of no use if the run ends for that reason before any change.
    WarningIfContinued {
        text: String,
    },
    /// An error that stops the run and is not the failure of a task.
    Error {
        text: String,
    },
    /// All hosts of the batch have failed, or more than allowed.
    NoMoreHosts,
    /// The user pressed Ctrl-C.
    Interrupted,
    /// The statistics at the end of the run.
    Recap {
        stats: Vec<(String, Stats)>,
        custom: CustomStats,
    },
}

impl Event {
    /// Removes the passwords of URLs from everything that a task or a user has written.
    fn hide_passwords(&mut self) {
        let hide_all = |map: &mut Map<String, Json>| {
            for value in map.values_mut() {
                hide_in(value);
            }
        };
        match self {
            Self::ItemFinished(done) | Self::HostFinished(done) | Self::IncludeFinished(done) => {
                hide_all(&mut done.result);
                done.item.as_mut().map(hide_in_text);
            }
            Self::Retrying { result, .. } => hide_all(result),
            Self::Included { file, item, .. } => {
                hide_in_text(file);
                item.as_mut().map(hide_in_text);
            }
            Self::PlayStarted { name: text, .. }
            | Self::Progress { message: text, .. }
            | Self::Asked { text }
            | Self::Answered { text }
            | Self::Message { text }
            | Self::Question { text }
            | Self::Meta { text }
            | Self::Warning { text }
            | Self::WarningIfContinued { text }
            | Self::Error { text } => {
                hide_in_text(text);
            }
            Self::Recap { custom, .. } => custom.values_mut().for_each(hide_all),
            // The names of tasks are censored when they are rendered.
            Self::PlaybookStarted { .. }
            | Self::NoHostsMatched
            | Self::TaskStarted { .. }
            | Self::HostStarted { .. }
            | Self::TaskNeeded { .. }
            | Self::AlreadyDone
            | Self::AsyncPoll { .. }
            | Self::AsyncOk { .. }
            | Self::AsyncFailed { .. }
            | Self::NoMoreHosts
            | Self::Interrupted => {}
        }
    }
}

/// Statistics set by `set_stats`, per host; those of the whole run are stored under [`RUN`].
pub type CustomStats = IndexMap<String, Map<String, Json>>;

/// Key for statistics of the whole run; not a valid host name.
pub const RUN: &str = "_run";

/// Key of a result with lines for the summary of the run: objects that do not work.
pub const UNHEALTHY: &str = "reported_unhealthy";

pub use kup_host::module_utils::EXPLANATION;

/// Key in a failed result: the task may have made changes before it failed. If it is unsafe to
/// repeat, `kup-play resume` asks before it runs the task again.
pub(crate) const PARTIAL: &str = "_ansible_partial";

/// Key in a failed result with the reason why the task was interrupted.
pub(crate) const INTERRUPTION: &str = "_ansible_interruption";

/// Properties of a task that reporters need.
#[derive(Clone, Debug, Serialize)]
pub struct TaskInfo {
    /// Rendered as far as possible; the module's name if the task has none.
    pub name: String,
    pub module: String,
    /// Declaration of the module.
    #[serde(skip)]
    pub declaration: Declaration,
    #[serde(skip)]
    pub role: Option<String>,
    /// Arguments as written in the playbook (`msg=hello, var=x`), if headers show them.
    pub arguments: Option<String>,
    pub handler: bool,
    /// True if it is shown only where it runs, or with `-v`.
    #[serde(skip)]
    pub is_bookkeeping: bool,
    /// `file:line` of the task.
    pub path: String,
    pub no_log: bool,
    /// True if `results` holds the results of a loop's items.
    pub looped: bool,
    /// True if the task runs in check mode.
    pub check: bool,
    /// True if differences are shown.
    pub diff: bool,
}

/// Result of a task, or of one item of its loop, on a host.
#[derive(Clone, Debug, Serialize)]
pub struct HostResult {
    pub task: Arc<TaskInfo>,
    pub host: String,
    /// Host that a delegated task ran on.
    pub delegated_to: Option<Delegate>,
    pub status: Status,
    /// Label of the item in the output (`loop_control.label`, formatted as in Python).
    pub item: Option<String>,
    /// True if the failure is handled by the `rescue` section of a block.
    pub rescued: bool,
    /// Result of the module; censored if the task has `no_log`.
    pub result: Map<String, Json>,
    /// Milestones of an upgrade; none if the task has `no_log`. Those of a loop come with its end.
    #[serde(skip)]
    pub milestones: Vec<Milestone>,
    pub duration: Duration,
}

/// Host that a task was delegated to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Delegate {
    pub name: String,
    /// Its `ansible_host`, if that differs from the name; known once the task has run there.
    pub address: Option<String>,
}

impl std::fmt::Display for Delegate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.address {
            Some(address) if *address != self.name => write!(f, "{}({address})", self.name),
            _ => f.write_str(&self.name),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    Ok,
    Changed,
    Skipped,
    Failed,
    /// The task failed and has `ignore_errors`.
    FailedIgnored,
    Unreachable,
    UnreachableIgnored,
}

/// Counts of one host in the recap.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Stats {
    pub ok: u64,
    pub changed: u64,
    pub unreachable: u64,
    pub failed: u64,
    pub skipped: u64,
    pub rescued: u64,
    pub ignored: u64,
}
