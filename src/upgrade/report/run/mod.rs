//! Report about a whole run, from its journal.

mod command;
mod distribution;
mod evidence;
mod extent;
mod facts;
mod html;
mod impact;
mod junit;
mod last_line;
mod lookups;
mod membership;
mod moves;
mod next_steps;
mod nodes;
mod reader;
mod replay;
mod restore;
mod result;
mod rollback;
mod services;
mod switch;
mod test_grid;
#[cfg(test)]
mod tests;
mod text;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::events::Status;
use crate::journal::{History, State, Summary};
use crate::kubernetes::run_result::{RunResult, Work};
use crate::upgrade::cluster::membership::{Departure, Unlisted};
use crate::upgrade::procedures::REHEARSE;
use evidence::Evidence;
use facts::{Facts, Invocation};
use kup_host::module_utils::{Part, Traffic, Unprotected};
use kup_node::kubeadm::phases;
use moves::MovedPod;
use restore::Restore;
use services::Services;

pub(super) use command::playbook_name;
pub(crate) use nodes::{Node, RETURNED, replaced_kubelet};
pub(crate) use replay::events as replay;
pub(crate) use result::Look;
pub(super) use text::SHOWN;

/// Report about a run, in the order of its journal. Its JSON has these fields; `facts` and `invocation` only decide its sentences.
#[derive(Debug, Default, Serialize)]
pub(crate) struct RunReport {
    pub id: String,
    pub result: State,
    pub exit_code: Option<u8>,
    /// The result of the run; `None` while it is active.
    pub outcome: Option<RunResult>,
    pub operator: String,
    /// Version of kup-play that has started the run. Earlier releases have not recorded it.
    #[serde(skip_serializing_if = "Option::is_none")]
    release: Option<String>,
    /// Name by which people know the cluster, and its UID.
    pub cluster: Option<String>,
    pub cluster_uid: Option<String>,
    /// Command line without the name of the program.
    pub command: String,
    pub playbooks: Vec<String>,
    pub inventory: Vec<String>,
    pub started: String,
    pub ended: String,
    /// Time in seconds without the breaks before the run was resumed.
    pub seconds: f64,
    /// Number of times that the run was resumed.
    pub resumed: usize,
    pub kind: Kind,
    /// Versions of the cluster before the run, and that it was to reach.
    pub from: Option<String>,
    pub to: Option<String>,
    /// Minor version that the control plane emulates after the first of two steps.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub emulates: Option<String>,
    /// Hosts that still lack the version after a part of an upgrade.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub left: Vec<String>,
    /// Version that a rollback restores, if the run has proved that it can.
    pub previous: Option<String>,
    /// Packages that a rollback could not install, by host.
    pub not_restorable: Vec<String>,
    /// Protections that the user has waived, or that were impossible.
    pub unprotected: Vec<Unprotected>,
    /// Version that an upgrade has restored itself, or tried to, and whether it has.
    pub rolled_back: Option<String>,
    pub is_restored: bool,
    /// Whether anything was changed, on a host, in the cluster or on this machine.
    pub has_changes: bool,
    /// `None` while the run is active.
    pub progress: Option<RunProgress>,
    /// Commands that continue the work.
    pub next: Vec<NextStep>,
    /// Command that takes the run back.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub undo: Option<NextStep>,
    /// The user's files that have replaced built-in ones.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    own_files: Vec<String>,
    #[serde(skip_serializing_if = "Evidence::is_empty")]
    evidence: Evidence,
    /// Backup of an earlier run on which this one relies.
    #[serde(skip_serializing_if = "Option::is_none")]
    earlier_backup: Option<EarlierBackup>,
    /// Host whose API server did not answer at the end of the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    api_down: Option<String>,
    /// The workers of a rollback that has no control plane node.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    only: Vec<String>,
    /// Directory of the backup of the upgraded cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    final_backup: Option<String>,
    #[serde(skip_serializing_if = "Restore::is_empty")]
    etcd_restore: Restore,
    /// Place of the traffic after a blue-green switch.
    #[serde(skip_serializing_if = "Option::is_none")]
    traffic: Option<Traffic>,
    /// The cluster whose upgrade is rehearsed.
    #[serde(skip_serializing_if = "Option::is_none")]
    original: Option<String>,
    /// Workers that have left the cluster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    departures: Vec<Departure>,
    /// Nodes that lack the version, and that the inventory lacks.
    #[serde(skip_serializing_if = "Option::is_none")]
    unlisted: Option<Unlisted>,
    pub nodes: Vec<Node>,
    /// Number of pods by how often they moved.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub moves: BTreeMap<usize, usize>,
    /// Pods that were evicted and replaced, those that moved most often first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pods: Vec<MovedPod>,
    /// Seconds for which the API server of a control plane was away, by host.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub api_outages: BTreeMap<String, f64>,
    /// Hosts whose API server was not measured during an attempt.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub api_unmeasured: BTreeSet<String>,
    /// Seconds for which earlier attempts have seen no API, in steps that ended without a measurement.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub earlier_api_outage: Option<f64>,
    /// Seconds without an API at the cluster's endpoint, if that is not the address of a server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub endpoint_outage: Option<f64>,
    /// `None` if the run has not watched them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub services: Option<Services>,
    /// `None` if the run has not tried any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lookups: Option<lookups::Lookups>,
    pub backups: Vec<Backup>,
    /// Findings of the precheck that were ignored, by id and object.
    pub ignored: Vec<String>,
    /// Objects that did not work when the cluster was verified, with the reasons.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unhealthy: Vec<String>,
    pub phases: Vec<Phase>,
    pub tasks: Vec<Task>,
    pub notes: Vec<String>,
    /// Lines of the journal that cannot be read, and that the report therefore lacks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub damage: Option<String>,
    /// Failures of tasks that the journal has only notes about, since the run was last resumed. They are
    /// also in `tasks`.
    pub unrecorded: Vec<String>,
    #[serde(skip)]
    invocation: Invocation,
    #[serde(skip)]
    pub facts: Facts,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    Upgrade,
    Rollback,
    #[default]
    Other,
}

/// How far a run got that has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RunProgress {
    /// Hosts, cluster and this machine are as before.
    NothingChanged,
    /// There are backups, but hosts and cluster are as before.
    Prepared,
    HalfDone,
    /// The previous version is restored.
    Restored,
    Complete,
}

/// A command for the state in which a run has left the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NextStep {
    pub command: String,
    /// Effect of the command, such as `continues`.
    pub effect: String,
}

impl fmt::Display for NextStep {
    /// Formats the command so that it can be copied with its explanation.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}  # {}", self.command, self.effect)
    }
}

#[derive(Debug, Serialize)]
pub(crate) struct Backup {
    /// Directory on this machine.
    pub directory: String,
    pub sha256: Option<String>,
    pub revision: Option<u64>,
}

#[derive(Debug, Serialize)]
struct EarlierBackup {
    directory: String,
    at: String,
}

/// A play on a batch of hosts.
#[derive(Debug, Serialize)]
pub(crate) struct Phase {
    pub name: String,
    pub hosts: Vec<String>,
    #[serde(flatten)]
    pub span: Span,
}

/// A task on a host.
#[derive(Debug, Serialize)]
pub(crate) struct Task {
    pub host: String,
    pub name: String,
    pub module: String,
    #[serde(skip)]
    pub part: Part,
    /// `file:line:column`.
    pub path: String,
    pub play: String,
    pub status: Status,
    /// The failure was handled by the playbook, or the run was resumed after it.
    pub overcome: bool,
    /// Cause of the failure.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Last lines that a failed command has written.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub output: Vec<String>,
    /// The waits of kubeadm and its safeguards.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub phases: Vec<phases::Phase>,
    #[serde(skip)]
    is_command: bool,
    #[serde(flatten)]
    pub span: Span,
}

/// Seconds since the run began, without breaks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub(crate) struct Span {
    pub from: f64,
    pub to: f64,
}

impl Span {
    pub(crate) fn seconds(self) -> f64 {
        self.to - self.from
    }
}

impl Task {
    fn has_failed(&self) -> bool {
        matches!(self.status, Status::Failed | Status::Unreachable) && !self.overcome
    }
}

impl RunReport {
    pub(crate) fn new(run: &Summary, history: &History) -> Self {
        let mut report = Self::before_end(history, run.state, None);
        report.id.clone_from(&run.id);
        report.exit_code = history.code;
        report.facts.has_result = report.outcome.is_some();
        if !report.facts.has_result && !matches!(run.state, State::Running | State::Unknown) {
            report.outcome = Some(report.derive_result(None));
        }
        if let Some(result) = report.outcome.as_ref().filter(|result| result.end.is_success())
            && (result.work == Work::Upgrade || report.lags_behind())
        {
            report.left.clone_from(&result.left);
        }

        report.progress = report.progress();
        report.next = report.next_steps();
        report.undo = report.undo_step();
        report
    }

    /// Reads a run that is about to end in this state, with the error that has ended it, if any.
    pub(crate) fn before_end(history: &History, state: State, error: Option<&str>) -> Self {
        let mut report = reader::read(history, state, error);
        report.result = state;
        report.forget_departed();
        if state == State::Finished {
            report.tasks.iter_mut().for_each(|task| task.overcome = true);
            // The run has done everything that a new version needs.
            for node in &mut report.nodes {
                node.to = node.installed.take().or(node.to.take());
            }
        }
        report
    }

    /// Returns whether an upgrade has ended at a version on the way to its target.
    fn lags_behind(&self) -> bool {
        self.outcome.as_ref().is_some_and(|result| {
            let reached = result.reached.map(|reached| reached.newest);
            result.work.is_upgrade() && reached.is_some_and(|newest| Some(newest) < result.wanted)
        })
    }

    /// Turns this into the report of a run that has changed nothing and left no journal, such as a check. The
    /// status of a task still tells whether it would change something.
    pub(crate) fn forget_changes(&mut self) {
        self.id.clear();
        self.has_changes = false;
        self.progress = Some(RunProgress::NothingChanged);
        self.next.clear();
        self.undo = None;
        self.outcome = None;
        self.traffic = None;
        self.nodes.clear();
        self.backups.clear();
    }

    fn progress(&self) -> Option<RunProgress> {
        Some(match self.result {
            State::Running => return None,
            State::Finished => RunProgress::Complete,
            _ if self.damage.is_some() || self.may_run_cron_jobs_twice() => RunProgress::HalfDone,
            _ if !self.has_changes => RunProgress::NothingChanged,
            _ if self.is_restored => RunProgress::Restored,
            _ if self.has_only_prepared() => RunProgress::Prepared,
            _ => RunProgress::HalfDone,
        })
    }

    /// Whether the run concerns the nodes or the data of a cluster.
    pub(crate) fn is_about_cluster(&self) -> bool {
        self.kind != Kind::Other
            || !self.nodes.is_empty()
            || !self.backups.is_empty()
            || self.traffic.is_some()
    }

    /// Whether the run is an upgrade or a rollback.
    pub(crate) fn changes_versions(&self) -> bool {
        self.kind != Kind::Other
    }

    fn is_rehearsal(&self) -> bool {
        self.invocation.noun == REHEARSE.noun || self.original.is_some()
    }

    pub(crate) fn is_upgrade(&self) -> bool {
        self.kind == Kind::Upgrade
    }

    /// Whether the run is a rollback that has restored a version.
    pub(crate) fn is_complete_rollback(&self) -> bool {
        self.kind == Kind::Rollback
            && self.result == State::Finished
            && self.has_changes
            && self.only.is_empty()
    }

    /// Returns the phases that have taken time, changed or proved something, or failed.
    fn phases_with_work(&self) -> Vec<&Phase> {
        let active =
            self.tasks.iter().filter(|task| !matches!(task.status, Status::Ok | Status::Skipped));
        let active: BTreeSet<_> =
            active.map(|task| &task.play).chain(&self.facts.proving_plays).collect();
        let plays = self.phases.iter();
        let plays =
            plays.filter(|phase| phase.span.seconds() >= 1.0 || active.contains(&phase.name));

        let mut phases: Vec<_> = plays.chain(&self.facts.inspections).collect();
        phases.sort_by(|a, b| a.span.from.total_cmp(&b.span.from));
        phases
    }

    pub(crate) fn failures(&self) -> impl Iterator<Item = &Task> {
        self.tasks.iter().filter(|task| task.has_failed())
    }
}
