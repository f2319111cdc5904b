//! Protections of a run, which modules need and provide, and the other facts that they prove.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// A step of a procedure that protects later ones. The journal stores it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Protection {
    SavedState,
    Snapshot,
    CheckedBackup,
    Baseline,
    Trial,
    Edits,
    Record,
    Gate,
    NodeTest,
    Drain,
}

impl Protection {
    pub const BACKUP: [Self; 3] = [Self::SavedState, Self::Snapshot, Self::CheckedBackup];
    /// The protections of a node that is out of service.
    pub const DRAINED: [Self; 2] = [Self::Gate, Self::Drain];

    pub fn name(self) -> &'static str {
        match self {
            Self::SavedState => "backup",
            Self::Snapshot => "snapshot of etcd",
            Self::CheckedBackup => "check of the backup",
            Self::Baseline => "baseline of health",
            Self::Trial => "trial",
            Self::Edits => "comparison of edits",
            Self::Record => "record for a rollback",
            Self::Gate => "gate",
            Self::NodeTest => "node test",
            Self::Drain => "drain",
        }
    }

    pub fn done(self) -> Proof {
        Proof::Protection(self, Status::Done)
    }

    pub fn waived(self, reason: impl Into<String>) -> Proof {
        Proof::Protection(self, Status::Waived(reason.into()))
    }

    pub fn impossible(self, reason: impl Into<String>) -> Proof {
        Proof::Protection(self, Status::Impossible(reason.into()))
    }

    pub fn ended(self) -> Proof {
        Proof::Protection(self, Status::Undone)
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    Done,
    Waived(String),
    Impossible(String),
    /// It was done and has ended, as a drain does with the uncordon.
    Undone,
}

/// A fact that a module has established for the later tasks of a procedure.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Proof {
    Protection(Protection, Status),
    /// The prompt that belongs to this setting is answered.
    Confirmed(String),
    /// Name of the host's node.
    NodeName(String),
    /// Images that the next version uses on the host.
    Images(Vec<String>),
    /// Files that the task has added to the cache of the host's package manager.
    Downloads(BTreeSet<std::path::PathBuf>),
    /// Workloads and Services (`NAMESPACE/NAME`) whose pods do not come back.
    Lost(BTreeSet<String>),
    /// A part of the run's state, such as a plan. The types of these parts convert into it.
    State(Json),
}

/// The tasks of a module that provide a protection, as a playbook shows before it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Provider {
    Always,
    /// Tasks whose argument `state` has one of these values.
    State(&'static [&'static str]),
    /// Tasks that have none of these arguments.
    Without(&'static [&'static str]),
    /// Tasks in which an argument does not have this value.
    Unless(&'static str, &'static str),
}

/// The place of a task in its procedure.
#[derive(Clone, Copy, Debug, Default)]
pub struct Situation {
    pub is_control_plane: bool,
    /// An upgrade is planned, and no rollback.
    pub is_upgrade: bool,
    /// The plan drains the host's node.
    pub needs_drain: bool,
    /// The task is a step of `tasks/node.yml`.
    pub is_node_step: bool,
    /// That file has a gate for the node, and a drain.
    pub has_gate: bool,
    pub has_drain: bool,
}

impl Situation {
    /// Returns the protections before the installation of Kubernetes' packages.
    pub fn installation(self, packages: &[String]) -> Vec<Protection> {
        let mut needs = self.backup();
        // A rollback also installs the kubelet that a host has already.
        if packages.iter().any(|name| name == "kubelet") && (self.is_upgrade || self.needs_drain) {
            needs.extend(Protection::DRAINED);
        }
        needs
    }

    /// Returns the parts of the backup, in an upgrade.
    pub fn backup(self) -> Vec<Protection> {
        if self.is_upgrade { Protection::BACKUP.to_vec() } else { Vec::new() }
    }

    /// Returns the gate and the drain, for a step of `tasks/node.yml`.
    pub fn drained(self) -> Vec<Protection> {
        if self.is_node_step { Protection::DRAINED.to_vec() } else { Vec::new() }
    }
}

/// A function that returns the protections on which a task depends. Each module that takes the lock to change a cluster has
/// to declare one.
pub type Needs<M> = Option<fn(&M, Situation) -> Vec<Protection>>;

/// Declares that no task of a module depends on a protection.
pub const fn needs_nothing<M>() -> Needs<M> {
    Some(|_, _| Vec::new())
}
