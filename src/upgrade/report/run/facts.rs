//! The part of a journal that a report draws conclusions from, but does not print.

use std::collections::BTreeSet;

use super::Phase;
use super::extent::{Coverage, Selection};
use super::last_line::Changes;
use super::test_grid::NodeTests;
use crate::upgrade::cluster::lock::Outdated;
use crate::upgrade::precheck::Finding;

/// The way in which the run was started.
#[derive(Debug, Default)]
pub(super) struct Invocation {
    /// Options that the next commands need too.
    pub options: String,
    /// Options of the upgrade that its next part needs too.
    pub part_options: String,
    /// Command of a new run like this one, without `options`.
    pub repetition: String,
    pub selection: Selection,
    /// Version as the user has written it.
    pub requested: Option<String>,
    /// Kind of run by its command, such as `backup`.
    pub noun: String,
    /// Whether a pod of the operator has run it, whose paths exist nowhere else.
    pub is_of_operator: bool,
}

/// The things that have happened in the run.
#[derive(Debug, Default)]
pub(crate) struct Facts {
    /// Whether the run has stated its result itself.
    pub(super) has_result: bool,
    /// Whether the verification has found an emulation, which can be the work of an earlier run.
    pub(super) is_emulating: bool,
    /// The hosts that lack the version, and whose node is not Ready.
    pub(super) absent: Vec<String>,
    /// Host that did not work with new settings, and has its previous ones again.
    pub(super) restored_settings: Option<String>,
    /// File with the settings from before the run.
    pub(super) previous_settings: Option<String>,
    /// Whether the run has begun to upgrade a host.
    pub has_begun: bool,
    pub(super) changes: Changes,
    /// The next step that the last failure calls for.
    pub(super) remedy: Remedy,
    /// Reason why the last resume was refused.
    pub outdated: Option<Outdated>,
    /// Hosts that the plan lacks.
    pub(super) missed: Vec<String>,
    pub(super) node_tests: NodeTests,
    pub(super) coverage: Coverage,
    /// Whether the run has saved the state of a host.
    pub(super) has_saved_hosts: bool,
    /// The user has not confirmed the plan.
    pub is_declined: bool,
    /// The run has stopped on request.
    pub(super) is_stopped: bool,
    /// It has done so only to continue on another node.
    pub(super) leaves_node: bool,
    /// Nodes in the plan.
    pub(super) planned: BTreeSet<String>,
    /// The findings of the last precheck.
    pub(super) findings: Vec<Finding>,
    /// The trials within other plays, and the verification after the last play.
    pub(super) inspections: Vec<Phase>,
    /// Plays that have tried or verified a version.
    pub(super) proving_plays: BTreeSet<String>,
}

/// The way on after a failure.
#[derive(Debug, Default)]
pub(super) enum Remedy {
    #[default]
    Resume,
    /// A resumed run can also ignore these preflight checks of kubeadm.
    IgnoreChecks(Vec<String>),
    NewRun,
}
