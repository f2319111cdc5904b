//! State of Jobs: whether their pods run, and the reason if they do not.

use jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;

use super::job::label;
use super::pod::NEEDS_ROOT;
use super::resource::ClusterUpgrade;
use crate::exit_code;
use crate::kubernetes::health::UPGRADE_LABEL;
use crate::kubernetes::path::field_is;

use crate::kubernetes::objects::event::Event;
use crate::kubernetes::objects::workload::{self, Kind, Workload};
use crate::kubernetes::pod::PodDetail;
use crate::kubernetes::run_result::{End, RunResult};
use crate::kubernetes::{Api, ApiError, Query, node};
use crate::upgrade::report::failure_in_log;

/// Exit codes of a process that SIGKILL or SIGTERM has ended.
const KILLED: [i32; 2] = [137, 143];
/// Reasons of containers that are about to start.
const STARTING: [&str; 2] = ["ContainerCreating", "PodInitializing"];
/// Time in which a pod usually starts.
const START: SignedDuration = SignedDuration::from_secs(10);
/// Time that the kubelet has to report the end of a pod, after the pod's own grace period.
const REPORT: SignedDuration = SignedDuration::from_secs(60);

/// State of a Job.
#[derive(Debug, PartialEq)]
pub(super) enum State {
    Missing,
    /// It belongs to another object.
    Foreign,
    /// Its pod does not run yet.
    Starting {
        since: Timestamp,
        reason: Option<String>,
    },
    Running {
        node: Option<String>,
        /// Reason why nothing is known about the pod.
        problem: Option<String>,
    },
    /// Its pod is being stopped.
    Stopping {
        node: Option<String>,
        /// Time at which the pod is killed at the latest.
        end: Option<Timestamp>,
    },
    /// Without a result if the pod is gone, or of an earlier release.
    Succeeded(Option<Box<RunResult>>),
    Failed(String),
    /// The pod was stopped, evicted or lost; the run can be resumed.
    Interrupted,
    /// The run has obeyed `kup-play stop`, or has stopped for the network plugin.
    Stopped,
    /// The pod has found that only root can use the volume, with this reason, and has done nothing.
    NeedsRoot(String),
}

/// Reads the state of a Job.
pub(super) async fn read(
    api: &Api,
    upgrade: &ClusterUpgrade,
    name: &str,
) -> Result<State, ApiError> {
    let namespace = upgrade.namespace().unwrap_or_default();
    let Some(job): Option<Workload> = workload::find(api, Kind::Job, &namespace, name).await?
    else {
        return Ok(State::Missing);
    };
    if !upgrade.uid().is_some_and(|uid| job.metadata.is_owned_by(&uid)) {
        return Ok(State::Foreign);
    }
    let mut pods = pods(api, &namespace, &format!("job-name={name}")).await?;
    // A deleted Job of the same name may have left a pod.
    pods.retain(|pod| pod.metadata.is_owned_by(&job.metadata.uid));
    let now = super::now();
    Ok(match from_objects(&job, &pods) {
        State::Starting { since, .. } if now.duration_since(since) < START => {
            State::Starting { since, reason: None }
        }
        State::Starting { since, reason: None } => {
            let active = pods.iter().find(|pod| !pod.is_finished());
            let uid = active.map_or(&job.metadata.uid, |pod| &pod.metadata.uid);
            State::Starting { since, reason: last_warning(api, &namespace, uid).await }
        }
        State::Running { node: Some(node), .. } => {
            let problem = node_problem(api, &node).await;
            State::Running { node: Some(node), problem }
        }
        // Nobody reports the end of a pod on a lost node. If it still runs, the journal is locked, and the
        // next pod waits for it.
        State::Stopping { node: Some(node), end: Some(end) }
            if now.duration_since(end) > REPORT && node_problem(api, &node).await.is_some() =>
        {
            State::Interrupted
        }
        state => state,
    })
}

/// Returns the name of a pod that still works for an upgrade of this name.
pub(super) async fn running_pod(
    api: &Api,
    namespace: &str,
    upgrade: &str,
) -> Result<Option<String>, ApiError> {
    let pods = pods(api, namespace, &format!("{UPGRADE_LABEL}={}", label(upgrade))).await?;
    for pod in pods.into_iter().filter(|pod| !pod.is_finished()) {
        let is_overdue = pod
            .metadata
            .deletion_due()
            .is_some_and(|end| super::now().duration_since(end) > REPORT);
        let node = &pod.spec.node_name;
        let is_lost = is_overdue && !node.is_empty() && node_problem(api, node).await.is_some();
        if !is_lost {
            return Ok(Some(pod.metadata.name));
        }
    }
    Ok(None)
}

pub(super) async fn pods(
    api: &Api,
    namespace: &str,
    labels: &str,
) -> Result<Vec<PodDetail>, ApiError> {
    api.all(Some(namespace), &Query::default().with_labels(labels)).await
}

fn from_objects(job: &Workload, pods: &[PodDetail]) -> State {
    if job.has_condition("Complete") {
        return State::Succeeded(pods.iter().find_map(result).map(Box::new));
    }
    let active = pods.iter().find(|pod| !pod.is_finished());
    let node = active.map(|pod| pod.spec.node_name.clone()).filter(|node| !node.is_empty());
    let end = active.and_then(|pod| pod.metadata.deletion_due());
    if end.is_some() || job.metadata.is_ending() {
        return State::Stopping { node, end };
    }
    if !job.has_condition("Failed") {
        if pods.is_empty() || active.is_some_and(|pod| pod.status.phase != "Running") {
            let since = job.metadata.creation_timestamp.unwrap_or_else(super::now);
            let reason = active
                .and_then(PodDetail::obstacle)
                .filter(|reason| !STARTING.contains(&reason.as_str()));
            return State::Starting { since, reason };
        }
        return State::Running { node, problem: None };
    }
    if active.is_some() {
        return State::Stopping { node, end };
    }
    // The Job has only one pod, unless Kubernetes has replaced a lost one.
    let Some(pod) = pods.iter().max_by_key(|pod| pod.metadata.creation_timestamp) else {
        return State::Interrupted;
    };
    if result(pod).is_some_and(|result| result.end == End::Stopped) {
        return State::Stopped;
    }
    let ended = pod.state().and_then(|state| state.terminated.as_ref());
    let code = ended.map(|ended| ended.exit_code);
    let is_stopped =
        code.is_none_or(|code| code == i32::from(exit_code::INTERRUPTED) || KILLED.contains(&code));
    if is_stopped || pod.metadata.is_ending() {
        return State::Interrupted;
    }
    let last = ended.map_or("", |ended| &ended.message);
    if code == Some(i32::from(NEEDS_ROOT)) {
        return State::NeedsRoot(last.trim().to_owned());
    }
    let cause = match result(pod).map(|result| result.end) {
        Some(End::Failed(cause)) => Some(cause),
        Some(End::RolledBack(cause)) => Some(format!("the cluster was rolled back: {cause}")),
        Some(end) => Some(format!("the run {}", end.words())),
        None => failure_in_log(last),
    };
    let code = code.unwrap_or_default();
    State::Failed(cause.unwrap_or_else(|| format!("kup-play ended with code {code}")))
}

/// Returns the result of the run that a pod has ended with.
fn result(pod: &PodDetail) -> Option<RunResult> {
    serde_json::from_str(&pod.state()?.terminated.as_ref()?.message).ok()
}

/// Returns the newest warning about a pod, or about a Job whose pods are refused.
async fn last_warning(api: &Api, namespace: &str, uid: &str) -> Option<String> {
    let query = Query::default().with("fieldSelector", &field_is("involvedObject.uid", uid).ok()?);
    // Without the permission, the reason remains unknown.
    let events: Vec<Event> = api.all(Some(namespace), &query).await.ok()?;
    Some(events.into_iter().filter(Event::is_warning).max_by_key(Event::time)?.message)
}

/// Returns the reason why a node cannot tell anything about its pods.
async fn node_problem(api: &Api, name: &str) -> Option<String> {
    let Some(node) = node::find(api, name).await.ok()? else {
        return Some(format!("node {name} no longer exists"));
    };
    (node.condition("Ready")?.status == "Unknown").then(|| format!("node {name} does not respond"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use serde_json::Value as Json;

    fn pod(code: Option<i64>, log: &str) -> PodDetail {
        let state = code.map(|code| json!({"terminated": {"exitCode": code, "message": log}}));
        read(json!({"metadata": {}, "spec": {"nodeName": "w1"}, "status": {
            "phase": if code.is_some() { "Failed" } else { "Running" },
            "containerStatuses": [{"state": state}]}}))
    }

    fn read<T: serde::de::DeserializeOwned>(object: Json) -> T {
        crate::kubernetes::objects::decode(&object).expect("an object")
    }

    fn job(condition: &str) -> Workload {
        read(
            json!({"metadata": {}, "status": {"conditions": [{"type": condition, "status": "True"}]}}),
        )
    }

    #[test]
    fn failed_job_is_resumed_only_if_its_pod_was_stopped() {
        let state = |code, log| from_objects(&job("Failed"), &[pod(Some(code), log)]);
        assert_eq!(state(99, ""), State::Interrupted);
        assert_eq!(state(137, ""), State::Interrupted);
        let log = "The upgrade from 1.35.6 to 1.36.3 failed\n  run       20261222T050311Z-d255, 15 s\n  \
                   failed    Drain the node on w1: no answer\n  next      kup-play resume: continues\n";
        assert_eq!(state(2, log), State::Failed("Drain the node on w1: no answer".to_owned()));
        let result = r#"{"work": "upgrade", "end": "rolled_back", "cause": "no answer", "wanted": "1.36.3",
            "reached": null, "left": [], "health": "not_verified"}"#;
        assert_eq!(
            state(2, result),
            State::Failed("the cluster was rolled back: no answer".to_owned())
        );
        assert_eq!(state(4, ""), State::Failed("kup-play ended with code 4".to_owned()));
        // The pod was evicted, or its node is gone.
        assert_eq!(from_objects(&job("Failed"), &[]), State::Interrupted);
        let stopping = State::Stopping { node: Some("w1".to_owned()), end: None };
        assert_eq!(from_objects(&job("Failed"), &[pod(None, "")]), stopping);
    }

    #[test]
    fn pod_that_cannot_be_scheduled_says_why() {
        let message = "0/2 nodes are available";
        let pod = json!({"status": {"phase": "Pending", "conditions": [
            {"type": "PodScheduled", "status": "False", "message": message}]}});
        let since = "2026-12-22T00:00:00Z";
        let job = json!({"metadata": {"creationTimestamp": since}});
        assert_eq!(
            from_objects(&read(job), &[read(pod)]),
            State::Starting {
                since: since.parse().expect("a time"),
                reason: Some(message.to_owned())
            }
        );
    }
}
