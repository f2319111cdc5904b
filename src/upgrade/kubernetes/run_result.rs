//! The result of a run. The exit code, the summary, the report, `status`, the table of a fleet, notifications and the operator are
//! derived from it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::versions::Versions;
use kup_host::version::Version;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunResult {
    pub work: Work,
    #[serde(flatten)]
    pub end: End,
    /// Version that the run was to install or to restore.
    pub wanted: Option<Version>,
    /// Versions of the inventory's nodes at the last look.
    pub reached: Option<Versions>,
    /// Hosts that still lack the version of an upgrade.
    pub left: Vec<String>,
    /// Nodes that have joined during the run, with the versions of their kubelets.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub joined: BTreeMap<String, Option<Version>>,
    /// Nodes that are in service, although their hook `after_node` has not completed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without_hook: Vec<String>,
    #[serde(flatten)]
    pub health: Verdict,
}

/// The work that the command and its tags select.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Work {
    Upgrade,
    ControlPlane,
    Workers,
    /// Updates of the hosts in an upgrade without a new version.
    Hosts,
    Preparation,
    Backup,
    Verification,
    Checks,
    Rollback,
    /// Another procedure or playbook.
    Other,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "end", content = "cause", rename_all = "snake_case")]
pub enum End {
    Complete,
    /// The run has done what it was asked to do, and some nodes still lack the version.
    Part,
    /// The control plane emulates the previous version.
    Soaking,
    NothingToDo,
    /// The user has not confirmed the plan.
    Declined,
    /// It has stopped on request, at a point where nothing is half done.
    Stopped,
    /// A signal has ended it, or it was killed.
    Interrupted,
    Failed(String),
    /// The upgrade has failed, and has restored the previous version itself.
    RolledBack(String),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "health", content = "broken", rename_all = "snake_case")]
pub enum Verdict {
    /// All that the baseline demands works.
    Verified,
    NotVerified,
    /// These objects worked before, and do not now.
    Broken(Vec<String>),
}

impl Work {
    /// Returns the name of the work, unless only its procedure tells it.
    pub fn noun(self) -> Option<&'static str> {
        Some(match self {
            Self::Upgrade => "upgrade",
            Self::ControlPlane => "upgrade of the control plane",
            Self::Workers => "upgrade of the workers",
            Self::Hosts => "update of the hosts",
            Self::Preparation => "preparation",
            Self::Backup => "backup",
            Self::Verification => "verification",
            Self::Checks => "check",
            Self::Rollback => "rollback",
            Self::Other => return None,
        })
    }

    pub fn is_upgrade(self) -> bool {
        matches!(self, Self::Upgrade | Self::ControlPlane | Self::Workers)
    }

    pub fn changes_versions(self) -> bool {
        self.is_upgrade() || self == Self::Rollback
    }
}

impl End {
    /// Returns the words that follow the name of the work in a sentence.
    pub fn words(&self) -> &'static str {
        match self {
            Self::Complete => "finished",
            Self::Part => "finished the selected nodes",
            Self::Soaking => "finished its first step",
            Self::NothingToDo => "had nothing to do",
            Self::Declined => "was not confirmed",
            Self::Stopped => "was stopped",
            Self::Interrupted => "was interrupted",
            Self::Failed(_) => "failed",
            Self::RolledBack(_) => "failed, and was rolled back",
        }
    }

    /// Returns whether the run has done the work that was asked for, and so exits with status 0.
    pub fn is_success(&self) -> bool {
        match self {
            Self::Complete | Self::Part | Self::Soaking | Self::NothingToDo => true,
            Self::Declined
            | Self::Stopped
            | Self::Interrupted
            | Self::Failed(_)
            | Self::RolledBack(_) => false,
        }
    }

    pub fn cause(&self) -> Option<&str> {
        if let Self::Failed(cause) | Self::RolledBack(cause) = self { Some(cause) } else { None }
    }
}

impl RunResult {
    /// Returns the result for a place with little room, which other people can read: with another cause, and shorter lists.
    #[must_use]
    pub fn abridged(mut self, cause: String) -> Self {
        const LISTED: usize = 20;

        if let End::Failed(own) | End::RolledBack(own) = &mut self.end {
            *own = cause;
        }
        if let Verdict::Broken(objects) = &mut self.health {
            objects.truncate(LISTED);
        }
        self.left.truncate(LISTED);
        self.without_hook.truncate(LISTED);
        self.joined = self.joined.into_iter().take(LISTED).collect();
        self
    }
}
