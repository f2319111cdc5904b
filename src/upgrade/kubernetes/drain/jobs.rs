//! Finds the pods whose eviction would end a Job or a step of a workflow for good. A drain waits for them instead.

use std::collections::{BTreeMap, BTreeSet};

use super::consent::JOB_ENDED;
use super::{Options, handover};
use crate::api::unless_hidden;
use crate::health::UPGRADE_LABEL;
use crate::objects::owners::read_controller;
use crate::objects::workload::{Kind, Workload};
use crate::{Api, ApiError, Pod};

/// Controllers whose pods are steps that finish, and that are not repeated by default: group and kind.
const WORKFLOWS: [(&str, &str); 3] = [
    ("argoproj.io/", "Workflow"),
    ("sparkoperator.k8s.io/", "SparkApplication"),
    ("tekton.dev/", "TaskRun"),
];

/// Returns whether a pod is a running step of a known kind of workflow.
pub fn is_step(pod: &Pod) -> bool {
    let is_known = pod.metadata.controller().is_some_and(|owner| {
        WORKFLOWS
            .iter()
            .any(|(group, kind)| owner.api_version.starts_with(group) && owner.kind == *kind)
    });
    is_known && pod.is_custom_job() && is_at_work(pod)
}

/// Returns whether a pod is an attempt of a Job that can still finish.
pub fn is_attempt(pod: &Pod) -> bool {
    pod.metadata.controller().is_some_and(|owner| owner.kind == "Job") && is_at_work(pod)
}

/// Returns whether the eviction of this number of its pods ends one of the user's Jobs.
pub fn is_ended_by(job: &Workload, evictions: usize) -> bool {
    job.metadata.label(UPGRADE_LABEL).is_none() && job.fails_after(evictions as i64)
}

/// A pod that cannot start has no work to lose, and would never finish.
fn is_at_work(pod: &Pod) -> bool {
    !pod.is_finished() && !pod.is_ending() && pod.status.obstacle().is_none()
}

/// Returns the names of the pods that the drain waits for, because the user has not accepted the end of their work.
pub(super) async fn awaited(
    api: &Api,
    pods: &[Pod],
    options: &Options,
) -> Result<BTreeSet<String>, ApiError> {
    let handover::Settings { consent, batch, .. } = &options.handover;
    let mut awaited = BTreeSet::new();
    let mut jobs: BTreeMap<String, Vec<&Pod>> = BTreeMap::new();
    for pod in pods {
        let Some(workload) = pod.workload().filter(|name| !consent.has(JOB_ENDED, name)) else {
            continue;
        };
        if is_attempt(pod) {
            jobs.entry(workload).or_default().push(pod);
        } else if is_step(pod) {
            awaited.insert(pod.name());
        }
    }

    for attempts in jobs.values() {
        // Without the right to see the Job, the drain works nevertheless.
        if unless_hidden(has_no_retry(api, attempts, batch).await)? {
            awaited.extend(attempts.iter().map(|pod| pod.name()));
        }
    }
    Ok(awaited)
}

/// Returns whether a Job fails if these pods are evicted, and those on the other nodes of the batch.
async fn has_no_retry(api: &Api, attempts: &[&Pod], batch: &[String]) -> Result<bool, ApiError> {
    let Some(pod) = attempts.first() else { return Ok(false) };
    let Some(job): Option<Workload> = read_controller(api, &pod.metadata, &[Kind::Job]).await?
    else {
        return Ok(false);
    };

    let mut evictions = attempts.len();
    if batch.len() > 1 {
        let all: Vec<Pod> =
            api.all(Some(&pod.metadata.namespace), &job.spec.selector.query()).await?;
        let is_drained_too = |other: &&Pod| {
            let node = &other.spec.node_name;
            !other.is_finished() && *node != pod.spec.node_name && batch.contains(node)
        };
        evictions += all.iter().filter(is_drained_too).count();
    }
    Ok(is_ended_by(&job, evictions))
}
