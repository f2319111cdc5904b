//! Records of the journal, one JSON object per line.

use std::fmt;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

use crate::events::Status;
use kup_host::format::Format;
use kup_host::module_utils::{Milestone, Part};

/// Format version, stored in the first record of a journal and of each resumption.
pub const FORMAT: Format = Format(1);

/// Beginning of a note about a failed task. Journals by earlier versions have only this text.
const FAILED: &str = "failed: ";

/// Identifies one execution of a task, or of one item of its loop, on a host. Running the same
/// playbook again produces the same keys.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Key {
    pub host: String,
    /// Location of the task, as `file:line:column`.
    pub task: String,
    /// Number of times that the host has reached this task before.
    pub turn: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub item: Option<usize>,
}

/// Reason why a task has ended before it was complete.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum Interruption {
    /// Ctrl-C or another signal.
    #[error("interrupted by the user")]
    User,
    /// Another run has taken the cluster lock.
    #[error("lost the cluster lock to another run")]
    LockLost,
}

impl Interruption {
    /// Returns the reason with this message.
    pub(super) fn from_message(message: &str) -> Option<Self> {
        [Self::User, Self::LockLost].into_iter().find(|reason| reason.to_string() == message)
    }
}

/// Description of a run, stored in its first record.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Start {
    pub version: Format,
    pub id: String,
    pub at: String,
    pub operator: String,
    /// Working directory, on which relative paths in the options are based.
    #[serde(rename = "folder")]
    pub directory: PathBuf,
    /// Options of the command line, without extra variables.
    pub options: Json,
    pub playbooks: Vec<PathBuf>,
    pub files: Vec<FileHash>,
    /// Values of `-e`, in a form that can be passed again.
    pub extra_vars: Vec<String>,
    /// Names of extra variables that are not stored, because they are secret.
    pub withheld: Vec<String>,
    /// Name by which people know the cluster; empty in journals by earlier versions.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cluster: String,
    /// Sources of the inventory, with absolute paths; empty in journals by earlier versions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inventory: Vec<String>,
    /// Version of kup-play; journals by earlier versions have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<String>,
}

/// The values of `-e` that `resume` was given.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ResumeVariables {
    /// The values that later resumes keep, in a form that can be passed again.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub extra_vars: Vec<String>,
    /// Names of the variables and files that they do not keep.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub withheld: Vec<String>,
}

/// Hash of a file that the run depends on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileHash {
    pub path: PathBuf,
    pub sha256: String,
}

/// The arguments with which a task selects its cluster. All are empty for the cluster of the inventory.
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
pub struct Access {
    /// Path of a kubeconfig on this machine, or `group:NAME` for the cluster whose control planes are
    /// in this inventory group. Default: K8S_AUTH_KUBECONFIG, or admin.conf of the first control plane
    /// node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kubeconfig: Option<String>,
    /// Context in the kubeconfig. Default: its current context.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub context: Option<String>,
    /// The server, if a task has connected in a way that these arguments cannot describe.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub server: Option<String>,
}

impl Access {
    pub fn new(kubeconfig: Option<String>, context: Option<String>) -> Self {
        Self { kubeconfig, context, server: None }
    }

    pub fn from_server(server: String) -> Self {
        Self { server: Some(server), ..Self::default() }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "record", rename_all = "snake_case")]
pub enum Record {
    Run(Start),
    Resumed {
        at: String,
        operator: String,
        #[serde(default)]
        version: Format,
        #[serde(flatten)]
        variables: ResumeVariables,
        /// The files of the run as they are now, if the user has accepted their changes.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        files: Option<Vec<FileHash>>,
    },
    /// A play starts on a batch of hosts.
    Play {
        at: String,
        name: String,
        hosts: Vec<String>,
    },
    /// A task that may change something starts; written before the task runs.
    Begun {
        at: String,
        #[serde(flatten)]
        key: Key,
        name: String,
        module: String,
        /// True if it is safe to run the task again.
        again: bool,
        /// True if the module has checked its arguments to determine `again`.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        judged: bool,
    },
    Ended {
        at: String,
        #[serde(flatten)]
        key: Key,
        name: String,
        module: String,
        again: bool,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        judged: bool,
        result: Map<String, Json>,
        /// Part of an upgrade that the module takes.
        #[serde(default, skip_serializing_if = "Part::is_other")]
        part: Part,
        /// `None` only in journals by earlier versions.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        milestones: Option<Vec<Milestone>>,
        /// Reason why the task has not completed; journals by earlier versions have only its message in the
        /// result.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        interruption: Option<Interruption>,
        /// Variables set by set_fact.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        variables: Option<Map<String, Json>>,
        /// Cacheable facts set by set_fact.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        facts: Option<Map<String, Json>>,
        /// Extra variables that the task has replaced.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        chosen: Option<Map<String, Json>>,
        /// Changes of the state of the run.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        state: Vec<Json>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        delegated_to: Option<String>,
        /// True if a part of the result is secret and was not stored.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        withheld: bool,
        /// True if later tasks may need the result.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        needed: bool,
        /// True if the task failed but the host continues, because the failure is ignored or
        /// rescued.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        survived: bool,
    },
    /// A task has finished on a host, including all items of its loop.
    Task {
        at: String,
        #[serde(flatten)]
        key: Key,
        name: String,
        status: Status,
        rescued: bool,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        notified: Vec<String>,
    },
    /// A node is about to be cordoned; `before` is true if it already was.
    Cordoned {
        at: String,
        node: String,
        cluster: String,
        before: bool,
    },
    /// The scheduling state of a node has been restored.
    Uncordoned {
        at: String,
        node: String,
        cluster: String,
        /// True if the node was restored before the playbook had finished with it, and not by the
        /// playbook.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        early: bool,
    },
    /// A block has failed on a host, and its `always` section may undo its tasks (`undone`); or
    /// such a block has succeeded after the run was resumed.
    Block {
        at: String,
        #[serde(flatten)]
        key: Key,
        undone: bool,
    },
    /// The run has acquired the lock of a cluster.
    Locked {
        at: String,
        #[serde(flatten)]
        access: Access,
        /// UID of the cluster; empty if only the lock file is held.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        cluster: String,
    },
    /// The watch of the cluster's Services has seen a change.
    Services {
        at: String,
        #[serde(flatten)]
        observation: Json,
    },
    /// A message that may be needed later.
    Note {
        at: String,
        text: String,
        /// The failed task that the note is about; it has no records of its own.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        failure: Option<NotedFailure>,
        /// The same as data, if the run's extension has written the note.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        data: Option<Json>,
    },
    End {
        at: String,
        code: u8,
        /// Error that has ended the run, other than the failure of a task.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        error: Option<String>,
        /// Result of a procedure; journals by earlier versions have none.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        result: Option<Json>,
    },
}

/// Failure of a task that has no records of its own, such as `assert`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotedFailure {
    pub task: String,
    pub host: String,
    pub message: String,
}

impl NotedFailure {
    /// Returns the failure in a note by an earlier version: `failed: TASK on HOST: MESSAGE`. `hosts` are those
    /// of the play.
    pub fn from_text(text: &str, hosts: &[String]) -> Option<Self> {
        let failure = text.strip_prefix(FAILED)?;
        let parts = hosts.iter().find_map(|host| {
            let (task, message) = failure.split_once(&format!(" on {host}: "))?;
            Some((task, host.as_str(), message))
        });
        let (task, host, message) = parts.unwrap_or((failure, "*", ""));
        Some(Self { task: task.to_owned(), host: host.to_owned(), message: message.to_owned() })
    }

    /// Returns the record of the failure.
    pub(crate) fn into_record(self) -> Record {
        let text = format!("{FAILED}{self}");
        Record::Note { at: now(), text, failure: Some(self), data: None }
    }
}

impl fmt::Display for NotedFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.as_str() {
            "*" => f.write_str(&self.task),
            host => write!(f, "{} on {host}: {}", self.task, self.message),
        }
    }
}

/// A task whose result is unknown.
#[derive(Clone, Debug)]
pub struct Unfinished {
    pub key: Key,
    pub name: String,
    pub module: String,
    pub again: bool,
    /// True if the task has finished, but its result is needed and was not stored because it is
    /// secret.
    pub ended: bool,
}

pub fn now() -> String {
    let now = jiff::Timestamp::now();
    now.round(jiff::Unit::Millisecond).unwrap_or(now).to_string()
}
