//! The outcomes of drains that did not complete, and the milestone of a drain.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use serde_json::json;

use super::results::{Evictions, Named, Remaining};
use crate::actions::{Error, Failure, Milestone, Outcome, hinted};
use crate::kubernetes::drain::consent::JOB_ENDED;
use crate::kubernetes::drain::{DrainError, DrainResult, PodStatus, Survivor};
use crate::kubernetes::recreation::FINDING;
use crate::upgrade::cluster::node_test;
use crate::upgrade::precheck::Finding;
use kup_host::module_utils::{Drained, Unprotected};

pub(super) fn drained(node: &str, result: &DrainResult) -> Milestone {
    Milestone::Drained(Drained {
        node: node.to_owned(),
        evicted: result.evicted.clone(),
        blocked: (result.left.iter())
            .map(|(pod, status)| (pod.clone(), status.to_string()))
            .collect(),
        waited: result.waited.clone(),
        replaced: result.replaced.clone(),
        unreplaced: result.unreplaced.clone(),
        origins: result.origins.clone(),
        deleted: result.deleted.clone(),
        returned: result.returned.clone(),
    })
}

/// Returns the lines for the summary about the StatefulSets that have lost their majority.
pub(super) fn minorities(result: &DrainResult) -> impl Iterator<Item = Milestone> {
    result.minorities.iter().map(|sentence| {
        let protection = "majority".to_owned();
        Milestone::Unprotected(Unprotected {
            protection,
            is_waived: false,
            reason: sentence.clone(),
        })
    })
}

/// Returns the result for a skipped node, which has been restored. Pods that were already
/// evicted are listed.
pub(super) fn skipped(name: &str, result: &DrainResult) -> Outcome {
    let is_blocked = |status: &PodStatus| matches!(status, PodStatus::Blocked(_));
    let blocked = result.left.iter().filter(|(_, status)| is_blocked(status));
    let msg = format!("skipped node {name}: {}", list(blocked));
    Outcome::changed(!result.evicted.is_empty())
        .with_milestones([drained(name, result)])
        .with_output(&Named { name })
        .with_output(&Evictions::new(result, true))
        .with_output(&Remaining { left: &result.left })
        .with("warnings", json!([msg]))
        .with("msg", msg)
}

/// Returns the result for a node that a person has returned to service before it had passed its test.
pub(super) fn accepted(name: &str) -> Outcome {
    Outcome::from_output(&Named { name })
        .with_output(&Evictions::new(&DrainResult::default(), true))
        .with_milestones([node_test::waiver(format!("{name} was accepted as it is"))])
}

pub(super) fn undrained(name: &str, error: DrainError) -> Error {
    let (result, limit) = match error {
        DrainError::Api(error) => return error.into(),
        DrainError::Refused(DrainResult { refused, .. }) => {
            let msg = format!("cannot drain node {name}: {}", list(&refused));
            return Failure::new(msg).with("refused", json!(refused)).into();
        }
        DrainError::Kept(result, pods) => return kept(name, &result, &pods),
        DrainError::Timeout(result, limit) => (result, format!(" within {limit}")),
        DrainError::Skipped(result) => (result, String::new()),
    };
    let msg = format!("cannot drain node {name}{limit}: {}", list(&result.left));
    let milestones = [drained(name, &result)].into();
    let mut failure = Failure { msg, changed: true, milestones, ..Failure::default() };

    let mut refused = result.left.clone();
    refused.retain(|_, status| *status == PodStatus::OneOff);
    if !refused.is_empty() {
        let hint = "to wait for such pods, list them in drain_wait_for and raise drain_timeout; to delete them, set drain_force";
        failure = failure.with_hint(hint).with("refused", json!(refused));
    }
    if !result.jobs.is_empty() {
        let findings = result.jobs.iter().map(|job| format!("{JOB_ENDED}:{job}"));
        let hint =
            format!("resume the run when they have finished, or end them: {}", accepting(findings));
        failure = failure.with_hint(hint);
    }
    let DrainResult { left, evicted, .. } = result;
    failure.with("left", json!(left)).with("evicted", json!(evicted)).into()
}

/// Returns the error for a drain that has not begun because it would lose something.
pub(super) fn losing(name: &str, losses: &[Finding]) -> Error {
    let reasons = losses.iter().map(|loss| format!("{}: {}", loss.object, loss.evidence));
    let findings = losses.iter().map(|loss| format!("{}:{}", loss.id, loss.object));
    let failure = hinted!(
        "cannot drain node {name} without a loss: {}", reasons.collect::<Vec<_>>().join("; ");
        hint: "change the workload, or accept the loss: {}", accepting(findings)
    );
    failure.into()
}

/// Returns the instruction that accepts findings, given as `ID:OBJECT`, in a run that has begun.
fn accepting(findings: impl Iterator<Item = String>) -> String {
    let findings: BTreeSet<_> = findings.collect();
    let findings = Vec::from_iter(findings).join(",");
    format!("repeat the command with --ignore {findings}, or resume with that in precheck_ignore")
}

/// Returns the error for a node whose cordon something else has removed.
pub(super) fn uncordoned(name: &str, result: &DrainResult) -> Error {
    let failure = hinted!(
        "cannot drain node {name}: something else has uncordoned it, so pods can return";
        hint: "keep controllers such as Argo CD from resetting spec.unschedulable of the Node"
    );
    Failure { changed: true, ..failure }.with("evicted", json!(result.evicted)).into()
}

/// Returns the error for pods that would not come back.
fn kept(name: &str, result: &DrainResult, pods: &[Survivor]) -> Error {
    let reasons = pods.iter().map(|Survivor { pod, workload, reason, has_data, .. }| {
        let risk = if *has_data {
            "may have the only copy of its latest writes"
        } else {
            "would not come back"
        };
        (pod.clone(), format!("is the last working pod of {workload}, and {risk}: {reason}"))
    });
    let left: BTreeMap<_, _> = reasons.collect();
    let findings = pods.iter().map(|one| format!("{}:{}", one.finding, one.workload));

    let hint = match pods.iter().all(|one| one.finding == FINDING) {
        true => format!(
            "repair the workload, or accept its outage: add {} to precheck_ignore",
            findings.collect::<Vec<_>>().join(" and ")
        ),
        false => format!("make room for its pods, or accept the loss: {}", accepting(findings)),
    };
    let mut failure =
        Failure::new(format!("cannot drain node {name}: {}", list(&left))).with_hint(hint);
    failure.changed = !result.evicted.is_empty();
    failure.with("left", json!(left)).with("evicted", json!(result.evicted)).into()
}

/// Lists pods with their status.
fn list<'a>(pods: impl IntoIterator<Item = (&'a String, impl Display)>) -> String {
    let pods = pods.into_iter().map(|(pod, status)| format!("{pod} {status}"));
    pods.collect::<Vec<_>>().join("; ")
}
