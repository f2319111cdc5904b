//! Milestones of an upgrade, which modules report next to their results.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::Protection;

/// An event in the upgrade or the rollback of a cluster, for reports and the progress line. The journal
/// stores it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "milestone", rename_all = "snake_case")]
pub enum Milestone {
    /// An upgrade has chosen its versions, the last one being its target.
    Target {
        current: Option<String>,
        steps: Vec<String>,
        /// Minor version that the control plane emulates afterwards.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        emulates: Option<String>,
    },
    /// The upgrade is planned and checked.
    Plan(Plan),
    /// These hosts have work in the upgrade, whether the run gets to them or not.
    Work {
        control_planes: Vec<String>,
        workers: Vec<String>,
    },
    /// A task has established something that a change ticket wants to know.
    Evidence {
        topic: Topic,
        lines: Vec<String>,
    },
    /// The host's node reports this version of the kubelet.
    Kubelet {
        version: String,
    },
    /// The verified control plane emulates an earlier version.
    Emulating,
    /// The run relies on the backup that an earlier one has made at this time.
    EarlierBackup {
        directory: String,
        at: String,
    },
    /// The user has not confirmed the plan.
    Declined,
    /// The run stops at a point where nothing is half done.
    Stopped,
    /// It does so only because it runs on a node that is to be drained, and can be resumed at once on another.
    LeavesNode,
    /// A rollback to this version is planned.
    Rollback {
        version: String,
        /// Nodes that are out of service at the same time.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        steps: Vec<PlannedStep>,
        /// The workers, if the rollback has no control plane node.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        only: Vec<String>,
    },
    /// The run may restore a backup from this time.
    RestoreSource {
        taken: String,
        /// Sentence about the objects that were written since.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        losses: Option<String>,
    },
    /// The state of the host is saved, so that a rollback can restore this version.
    Saved {
        version: String,
        at: String,
        /// True if the host's package repositories no longer have the version.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_repository_switched: bool,
    },
    /// This file on the controller has the cluster's settings from before the run.
    SettingsSaved {
        path: String,
    },
    /// The host has its previous settings again, because it did not work with the new ones.
    SettingsRestored,
    /// The host uses the package repositories of another version.
    Repository,
    /// The host differs from its saved state: it has begun to use another version.
    Begun,
    /// Version of a package before and after the task.
    Package {
        name: String,
        from: Option<String>,
        to: Option<String>,
    },
    Drained(Drained),
    /// The host's node has another name than the host.
    NodeName {
        node: String,
    },
    /// A part of an upgrade is complete, and these hosts still lack its version.
    Left {
        hosts: Vec<String>,
        /// The hosts among them whose node is not Ready.
        absent: Vec<String>,
    },
    /// The steps on the drained node are done, and only its test remains.
    StepsDone {
        node: String,
    },
    /// The node is in service again.
    NodeBack {
        node: String,
    },
    /// The host's API server was not ready for this time while its control plane was replaced.
    ApiOutage {
        seconds: f64,
        /// Seconds without an API at the cluster's endpoint meanwhile, if that is another address.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        endpoint: Option<f64>,
        /// Whether the host's server has never answered the probe, so that `seconds` says nothing.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_unmeasured: bool,
    },
    /// The host's API server does not answer after a failure.
    ApiDown,
    /// The controller has a backup of the upgraded cluster.
    FinalBackup {
        directory: String,
    },
    /// kubeadm's preflight checks have failed. It passes them if it ignores these, which include those that it did.
    FailedChecks {
        names: Vec<String>,
    },
    /// The task has failed because of what an earlier one has found, so a resumed run would fail again.
    NewRunNeeded,
    /// The plan lacks these hosts, which did not answer. A resumed run keeps the plan, so they need a new run.
    Missed {
        hosts: Vec<String>,
    },
    /// A step has run without one of its protections.
    Unprotected(Unprotected),
    /// A blue-green switch has begun or completed a step.
    Traffic(Traffic),
    /// The run rehearses the upgrade of this cluster, as its backup describes it.
    Original {
        description: String,
    },
    /// The controller has a backup of the cluster.
    Backup {
        directory: String,
        sha256: Option<String>,
        revision: Option<u64>,
    },
}

/// The place of the traffic in a blue-green switch. Clusters have the names of their groups in the inventory.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub enum Traffic {
    /// The run has not switched it.
    Untouched,
    /// The user's tasks are sending it to this cluster.
    Switching { to: String },
    /// It goes to this cluster, which does not have the CronJobs yet.
    Switched { to: String, is_back: bool },
    /// The CronJobs have followed it. The lines tell how many, and which have not.
    HandedOver {
        to: String,
        is_back: bool,
        /// Whether they could not be suspended in the other cluster.
        #[serde(default)]
        may_run_twice: bool,
        cron_jobs: Vec<String>,
    },
}

/// Subject of [`Milestone::Evidence`], in the order of reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Topic {
    LeftOut,
    Findings,
    Trial,
    Edits,
    NodeTest,
    Updates,
    Versions,
}

impl Milestone {
    pub fn evidence(topic: Topic, lines: impl IntoIterator<Item = String>) -> Self {
        Self::Evidence { topic, lines: lines.into_iter().collect() }
    }

    /// Returns the milestone for a protection that is impossible.
    pub fn without(protection: Protection, reason: String) -> Self {
        Self::Unprotected(Unprotected {
            protection: protection.name().to_owned(),
            is_waived: false,
            reason,
        })
    }

    /// Returns the milestone for the names of failed checks, if there are any.
    pub fn failed_checks(
        failed: impl IntoIterator<Item = String>,
        ignored: &[String],
    ) -> Option<Self> {
        let mut names: BTreeSet<_> = failed.into_iter().collect();
        names.first()?;
        names.extend(ignored.iter().cloned());
        Some(Self::FailedChecks { names: names.into_iter().collect() })
    }

    /// Returns the milestones of a task that may have replaced these packages.
    pub fn packages(
        before: &BTreeMap<String, String>,
        after: &BTreeMap<String, String>,
    ) -> Vec<Self> {
        let package = |(name, version): (&String, &String)| Self::Package {
            name: name.clone(),
            from: before.get(name).cloned(),
            to: Some(version.clone()),
        };
        let begun = (before != after).then_some(Self::Begun);
        after.iter().map(package).chain(begun).collect()
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Plan {
    /// Nodes that are out of service at the same time.
    pub steps: Vec<PlannedStep>,
    /// Such nodes of a later version, if none is drained for this one.
    #[serde(skip)]
    pub later: Vec<PlannedStep>,
    /// Findings that the user ignores.
    pub ignored: Vec<String>,
    /// Packages that a rollback could not install, by host.
    pub not_restorable: Vec<String>,
    /// The plan as the playbooks print it, for reports that print it in their own form.
    #[serde(skip)]
    pub lines: Vec<String>,
    /// The lines above the table of the nodes: the losses, and a step that comes first.
    #[serde(skip)]
    pub first: Option<String>,
    /// Sentences about Services that will be down, and pods that are replaced before their eviction.
    #[serde(skip)]
    pub notes: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PlannedStep {
    pub nodes: Vec<String>,
    /// Expected time.
    pub minutes: u64,
    #[serde(skip)]
    pub is_control_plane: bool,
    /// Pods that move, by node.
    #[serde(skip)]
    pub pods: BTreeMap<String, Vec<String>>,
    /// Evicted pods that no other node can take, by node.
    #[serde(skip)]
    pub waiting: BTreeMap<String, Vec<String>>,
}

/// A protection that a run has done without, such as the backup.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Unprotected {
    pub protection: String,
    /// Whether the user has waived it; otherwise it was impossible.
    pub is_waived: bool,
    pub reason: String,
}

/// Result of a drain.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Drained {
    pub node: String,
    /// Pods that were evicted, in order.
    pub evicted: Vec<String>,
    /// Pods that remain, with the reasons.
    pub blocked: BTreeMap<String, String>,
    /// Seconds for which PodDisruptionBudgets delayed the drain.
    pub waited: BTreeMap<String, u64>,
    /// Pods that were evicted after their replacement was ready.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub replaced: Vec<String>,
    /// Pods that were evicted although a Service needed them, with the reasons.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub unreplaced: BTreeMap<String, String>,
    /// Origins of the evicted pods that have a controller, which creates them again.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub origins: Vec<Origin>,
    /// Evicted pods that nothing replaces.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub deleted: Vec<String>,
    /// New pods on the node, which tolerate its cordon or name it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub returned: Vec<String>,
}

/// Origin of a pod.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Origin {
    /// Namespace and name of the pod.
    #[serde(default)]
    pub pod: String,
    /// UID of its controller.
    pub controller: String,
    /// Time at which the pod was created, in RFC 3339 format.
    pub created: String,
}
