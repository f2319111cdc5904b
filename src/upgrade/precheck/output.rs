//! The result of the module `precheck`, and what it proves for the run.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::drain_plan::Drains;
use super::finding::{NAMED, merged_lines};
use super::{FINDINGS_WIDTH, Finding, Report, World, missing_images};
use crate::actions::{Error, Failure, Milestone, Outcome, output};
use crate::events::EXPLANATION;
use crate::upgrade::plan;
use kup_host::module_utils::{Proof, Topic};

/// The result of a precheck without errors, in addition to its report.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Output {
    /// The findings, one line each.
    pub lines: Vec<String>,
    /// The steps of the upgrade, one line each.
    pub plan: Vec<String>,
    /// Images of the target that are not on a host yet, by host.
    pub missing_images: BTreeMap<String, Vec<String>>,
    /// The plan that the playbooks follow; none if the API does not answer.
    pub upgrade: Option<plan::Plan>,
    /// The workers in their order.
    pub workers: Vec<String>,
    /// The sizes of their batches.
    pub serial: Vec<usize>,
    /// Workers that the run leaves out, and that are not Ready.
    #[serde(default)]
    pub absent: Vec<String>,
    /// Workloads whose pods will not come back, so that nothing waits for them.
    #[serde(default)]
    pub lost: BTreeSet<String>,
}

/// The findings of a precheck that lets the upgrade begin.
pub(crate) struct Checked {
    pub findings: Vec<String>,
    pub missing_images: BTreeMap<String, Vec<String>>,
}

impl Output {
    pub(super) fn new(world: &World, report: &Report) -> Self {
        let names = &world.plan.names;
        let missing = world
            .facts()
            .map(|(node, facts)| (names.host(node).to_owned(), missing_images(world, node, facts)));
        Self {
            lines: report.findings.iter().map(Finding::line).collect(),
            plan: report.plan(),
            missing_images: missing.collect(),
            upgrade: world.upgrade(),
            serial: world.plan.serial(),
            workers: names.hosts(&world.plan.workers),
            absent: world.absent(),
            lost: report.lost(world),
        }
    }

    fn proofs(&self, findings: &[Finding]) -> impl Iterator<Item = Proof> {
        let checked = Checked {
            findings: merged_lines(findings, NAMED),
            missing_images: self.missing_images.clone(),
        };
        let drains = Drains {
            nodes: self.upgrade.iter().flat_map(|plan| plan.drained.clone()).collect(),
            workers: self.workers.clone(),
            serial: self.serial.clone(),
            absent: self.absent.clone(),
            lines: self.plan.clone(),
            ..Drains::default()
        };
        let proofs = [checked.into(), drains.into(), Proof::Lost(self.lost.clone())];
        proofs.into_iter().chain(self.upgrade.clone().map(Proof::from))
    }
}

/// Builds the outcome; findings that prevent the upgrade fail the task.
pub(super) fn outcome(report: &Report, changed: bool, output: &Output) -> Result<Outcome, Error> {
    let mut result = output::outcome(report)?.result;
    let milestones = vec![
        Milestone::Plan(report.milestone()),
        Milestone::evidence(Topic::Findings, merged_lines(&report.findings, usize::MAX)),
    ];
    if report.errors == 0 {
        result.extend(output::outcome(output)?.result);
        let outcome = Outcome { result, changed, milestones, ..Outcome::default() };
        return Ok(outcome
            .with("msg", report.counts())
            .with_proofs(output.proofs(&report.findings)));
    }

    let explanation =
        format!("the cluster is not ready for the upgrade\n{}", report.stopping(FINDINGS_WIDTH));
    let msg = format!("the cluster is not ready for the upgrade: {}", report.counts());
    let failure = Failure { msg, changed, result, ..Failure::default() };
    Err(failure.with_milestones(milestones).with(EXPLANATION, explanation).into())
}
