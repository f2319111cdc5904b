//! The state of a run of the built-in playbooks. They read it from the variable `kup`, and only the
//! proofs of their own tasks change it.

mod changes;
mod node;
mod pending_restore;
mod protections;
pub(crate) mod schema;
mod supervisor;
mod variable;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

pub(crate) use self::pending_restore::pending_restore;
use self::protections::Evidence;
pub(crate) use self::supervisor::RunSupervisor;
#[cfg(test)]
pub(crate) use self::supervisor::fed_arguments;
use super::bluegreen::plan::Switch;
use super::path::Path;
use super::plan::Plan;
use super::precheck::drain_plan::Drains;
use super::precheck::host_work::{HostWork, HostsWork};
use super::recover::plan::Recovery;
use super::rehearsal::plan::Rehearsal;
use super::repair::certificate_plan::Renewal;
use super::repair::etcd_cluster::Status as Etcd;
use super::repair::reconfigure::plan::Plan as Reconfiguration;
use super::rollback::action::Rollback;
use super::rollback::decision::{Decision, Failure};
use super::rollback::restore_plan::Members;
use super::run::{ProcedureKind, Run};
use super::verify::health::StartHealth;
use crate::upgrade::inventory::{CONTROL_PLANES, WORKERS};
use crate::upgrade::playbooks::steps::Steps;
use kup_host::version::Version;

/// The results of a run's earlier tasks. Each is none until its task has run.
#[derive(Debug, Default, Serialize, JsonSchema)]
struct RunState {
    /// Whether the command only answers a question, as `kup-play precheck` does.
    only_asks: bool,
    /// Whether `kubeadm/packages.yml` has your own tasks instead of `kube_packages`.
    has_own_packages: bool,
    /// The steps that a copy of the playbooks can lack, and that other steps prepare.
    steps: Steps,
    /// Whether the run is a [rehearsal](../guides/rehearsal.md).
    is_rehearsal: bool,
    /// Whether the playbook is repeated, for a further minor version.
    is_repeated: bool,
    /// Settings whose prompts have been answered, such as `upgrade_confirm`.
    confirmed: BTreeSet<String>,
    /// The versions on the way to the target.
    path: Option<Path>,
    /// The work of the upgrade to the next version.
    plan: Option<Plan>,
    /// Findings of the precheck as lines. Those that differ only in their objects share one.
    findings: Vec<String>,
    #[serde(skip)]
    missing_images: BTreeMap<String, Vec<String>>,
    #[serde(skip)]
    images: BTreeMap<String, Vec<String>>,
    /// Packages that the run has downloaded, by host.
    #[serde(skip)]
    downloads: BTreeMap<String, BTreeSet<PathBuf>>,
    /// Names of the nodes, by host.
    #[serde(skip)]
    node_names: BTreeMap<String, String>,
    /// Hosts whose last reboot step has rebooted them.
    #[serde(skip)]
    rebooted: BTreeMap<String, bool>,
    /// The work on each host's operating system, in a maintenance and with `update_hosts` or `containerd_version`.
    host_work: HostsWork,
    /// The order of the drains in an upgrade, a rollback or a maintenance.
    drains: Drains,
    /// Result of `k8s_health` from before the first change.
    #[schemars(with = "Option<Json>")]
    baseline: Option<StartHealth>,
    /// Whether a later task cannot replace the baseline.
    #[serde(skip)]
    is_baseline_final: bool,
    /// Workloads and Services whose pods do not come back. The baseline has them too.
    #[serde(skip)]
    lost: BTreeSet<String>,
    /// Start of the backup, in seconds since 1970.
    backup_began: Option<i64>,
    /// Random end for the name of a repair's backup: another cluster can make one in the same
    /// directory and second.
    backup_suffix: String,
    /// Directory of the backup that a restore reads, which has been decrypted if necessary.
    opened_backup: Option<String>,
    /// Directory with the snapshot that a recovery has made from the data of a member.
    member_snapshot: Option<String>,
    /// Findings of the trial as lines, or a sentence that says so if there are none.
    trial: Option<Vec<String>>,
    /// The failures of an upgrade with `rollback_automatically`, and their consequence.
    decision: Decision,
    /// The plan of a rollback.
    rollback: Option<Rollback>,
    /// The etcd members that a snapshot is restored on.
    restore: Option<Members>,
    /// SHA-256 of that snapshot, once the hosts have verified their copies.
    snapshot_sha256: Option<String>,
    /// Hosts of the inventory that are not nodes after that restore.
    former_nodes: Vec<String>,
    /// The state of etcd, with the plan of its repair or its backup.
    etcd: Option<Etcd>,
    /// The plan of a recovery.
    recovery: Option<Recovery>,
    /// The plan of a renewal of certificates.
    renewal: Option<Renewal>,
    /// The plan of a change of settings.
    reconfiguration: Option<Reconfiguration>,
    /// The plan of a blue-green switch.
    switch: Option<Switch>,
    /// The plan of a rehearsal.
    rehearsal: Option<Rehearsal>,
}

/// A change of the state, as the journal stores it next to the [facts](super::run::Fact) of the run.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Change {
    Confirmed(String),
    Path(Path),
    Plan(Plan),
    Checked { findings: Vec<String>, missing_images: BTreeMap<String, Vec<String>> },
    Images { host: String, images: Vec<String> },
    Downloads { host: String, files: BTreeSet<PathBuf> },
    HostWork { host: String, work: HostWork },
    NodeName { host: String, node: String },
    Rebooted { host: String, rebooted: bool },
    Drains(Drains),
    Baseline(Box<StartHealth>),
    Lost(BTreeSet<String>),
    BackupBegan(i64),
    BackedUp(String),
    BackupOpened(String),
    MemberSnapshot(String),
    Tried(Vec<String>),
    Failed(Failure),
    Decided(Vec<String>),
    Rollback(Box<Rollback>),
    Restore(Members),
    SnapshotChecked(String),
    FormerNodes(Vec<String>),
    Etcd(Box<Etcd>),
    Recovery(Box<Recovery>),
    Renewal(Box<Renewal>),
    Reconfiguration(Box<Reconfiguration>),
    Switch(Switch),
    Rehearsal(Box<Rehearsal>),
    Protection(Evidence),
}

impl RunState {
    fn new(only_asks: bool) -> Self {
        Self {
            only_asks,
            drains: unplanned_drains(),
            backup_suffix: format!("{:06x}", rand::random::<u32>() >> 8),
            ..Self::default()
        }
    }

    /// Returns the state for the next minor version. The user is asked only once, and a rollback compares its end with its start.
    fn next_round(&self) -> Self {
        let mut next = Self {
            confirmed: self.confirmed.clone(),
            has_own_packages: self.has_own_packages,
            steps: self.steps,
            is_rehearsal: self.is_rehearsal,
            is_repeated: true,
            rehearsal: self.rehearsal.clone(),
            ..Self::new(self.only_asks)
        };
        if self.rollback.is_some() {
            next.baseline.clone_from(&self.baseline);
            next.is_baseline_final = self.is_baseline_final;
            next.lost.clone_from(&self.lost);
        }
        next
    }

    fn apply(&mut self, change: Change, run: &mut Run) {
        let changes_start = matches!(change, Change::Baseline(_) | Change::Lost(_));
        match change {
            Change::Confirmed(setting) => self.confirmed.extend([setting]),
            Change::Path(path) => {
                self.path = Some(path);
                run.name(self.upgrade());
            }
            Change::Plan(plan) => {
                self.plan = Some(plan);
                run.name(self.upgrade());
            }
            Change::Checked { findings, missing_images } => {
                // An upgrade that follows other work, as in a rehearsal, has its own baseline.
                self.is_baseline_final &= self.plan.is_some();
                self.findings = findings;
                self.missing_images = missing_images;
            }
            Change::Images { host, images } => self.images.extend([(host, images)]),
            Change::Downloads { host, files } => {
                self.downloads.entry(host).or_default().extend(files);
            }
            Change::HostWork { host, work } => {
                self.host_work.insert(host, work);
                run.name(ProcedureKind::Maintenance);
            }
            Change::NodeName { host, node } => self.node_names.extend([(host, node)]),
            Change::Rebooted { host, rebooted } => self.rebooted.extend([(host, rebooted)]),
            Change::Drains(drains) => self.drains = drains,
            Change::Baseline(health) => {
                if !std::mem::replace(&mut self.is_baseline_final, true) {
                    self.baseline = Some(*health);
                }
                run.name(ProcedureKind::Other);
            }
            Change::Lost(workloads) => self.lost.extend(workloads),
            Change::BackupBegan(seconds) => self.backup_began = Some(seconds),
            Change::BackupOpened(path) => self.opened_backup = Some(path),
            Change::MemberSnapshot(path) => self.member_snapshot = Some(path),
            Change::Tried(lines) => self.trial = Some(lines),
            Change::Failed(failure) => self.decision.failures.push(failure),
            Change::Decided(reasons) => self.decision.reasons = reasons,
            Change::Rollback(rollback) => {
                run.lacks_api = !rollback.plan.api;
                self.rollback = Some(*rollback);
                self.drains = unplanned_drains();
                run.name(ProcedureKind::Rollback);
            }
            Change::Restore(members) => {
                self.restore = Some(members);
                run.name(ProcedureKind::Restore);
            }
            Change::SnapshotChecked(sha256) => self.snapshot_sha256 = Some(sha256),
            Change::FormerNodes(hosts) => self.former_nodes = hosts,
            // The repairs call these modules again to check and to report; their plan stays.
            Change::Etcd(etcd) => self.etcd = self.etcd.take().or(Some(*etcd)),
            Change::Renewal(renewal) => self.renewal = self.renewal.take().or(Some(*renewal)),
            Change::Recovery(recovery) => {
                self.recovery = Some(*recovery);
                run.name(ProcedureKind::Recovery);
            }
            Change::Reconfiguration(plan) => self.reconfiguration = Some(*plan),
            Change::Switch(switch) => self.switch = Some(switch),
            Change::Rehearsal(plan) => self.rehearsal = Some(*plan),
            Change::Protection(_) | Change::BackedUp(_) => {}
        }

        if let Some(start) = self.baseline.as_mut().filter(|_| changes_start) {
            start.health.lost.clone_from(&self.lost);
            run.start = Some(Arc::new(start.health.clone()));
        }
        (run.is_rolling_back, run.has_switch_plan) =
            (self.is_rolling_back(), self.switch.is_some());
    }

    fn upgrade(&self) -> ProcedureKind {
        let planned = self.plan.as_ref().map(|plan| &plan.version);
        let target = planned.map(|version| self.path.as_ref().map_or(version, |path| &path.target));
        ProcedureKind::Upgrade {
            target: target.and_then(|version| Version::parse(version)),
            upgrades_kubelets: self.upgrades_kubelets(),
        }
    }

    fn is_last_round(&self) -> bool {
        self.path.as_ref().is_none_or(|path| path.steps.len() < 2)
    }

    fn is_rolling_back(&self) -> bool {
        !self.decision.reasons.is_empty()
    }

    fn upgrades_kubelets(&self) -> bool {
        let of_path = self.path.as_ref().map(|path| path.kubelets);
        self.plan.as_ref().map(|plan| plan.upgrades_kubelets).or(of_path).unwrap_or(true)
    }
}

/// Returns the workers in the order of the inventory.
fn unplanned_drains() -> Drains {
    Drains { workers: vec![format!("{WORKERS}:!{CONTROL_PLANES}")], ..Drains::default() }
}
