//! Follows a run from one Job to the next until it has ended.

use std::time::Duration;

use jiff::SignedDuration;

use super::job_state::{self, State};
use super::resource::{ClusterUpgrade, Phase, Stage, UpgradeRun, UpgradeStatus};
use super::{IDLE, Operator, PROGRESS, job, soak, start};
use crate::kubernetes::{ApiError, Node, node};

/// Number of Jobs of a run. Each node can stop a pod once; more Jobs mean that the run makes no progress.
const JOBS: u32 = 30;
/// Time within which the pod of a Job has to start.
const START: SignedDuration = SignedDuration::from_hours(1);
/// Interval at which a Job is read whose pod is being stopped.
const STOPPING: Duration = Duration::from_secs(3);

impl Operator {
    /// Brings the current run one step further. Returns the time until the next one.
    pub(super) async fn follow(
        &self,
        upgrade: &ClusterUpgrade,
        run: &UpgradeRun,
        status: &mut UpgradeStatus,
    ) -> Result<Duration, ApiError> {
        let is_paused = upgrade.spec.paused;
        // A mistyped time must not end a soak.
        let [current, started] = [Some(&upgrade.spec), run.spec.as_deref()].map(|spec| {
            spec.and_then(|spec| spec.soak.as_deref())
                .map_or(Ok(SignedDuration::ZERO), soak::duration)
        });
        let time = current.or(started).unwrap_or_default();
        if run.stage == Some(Stage::Soak) {
            return Ok(wait(status, time, is_paused));
        }
        let mut upgrade = upgrade.clone();
        let mut later = "";
        // Another inventory or volume would not fit to the journal of the run.
        if let Some(spec) = &run.spec {
            let started = ClusterUpgrade { spec: (**spec).clone(), ..upgrade.clone() };
            upgrade.spec.paused = spec.paused;
            upgrade.spec.soak.clone_from(&spec.soak);
            if upgrade.spec != started.spec {
                later = "; the next run uses the changed spec";
            }
            upgrade = started;
        }
        let (now, namespace) = (super::now(), &self.settings.namespace);
        let name = job::name(&upgrade, run);
        let state = job_state::read(&self.api, &upgrade, &name).await?;
        let nodes = self.nodes(&upgrade).await;
        if let Ok(nodes) = &nodes {
            status.nodes = Some(count_versions(nodes));
        }
        match state {
            State::Missing if is_paused => {
                status.set(Phase::Paused, "continues when spec.paused is false");
                return Ok(IDLE);
            }
            State::Missing => {
                let upgraded = nodes.as_deref().map(newest).unwrap_or_default();
                job::create(&self.api, &upgrade, run, &self.settings.image, &upgraded).await?;
                status.set(Phase::Running, format!("Job {name}{later}"));
            }
            // Release 0.1.0 gave the Jobs of similar objects the same name.
            State::Foreign if !job::is_marked(&run.id) => {
                if let Some(current) = &mut status.run {
                    current.id = start::run_id(&upgrade, Some(run), now);
                }
                status.set(Phase::Running, "starting");
                return Ok(Duration::ZERO);
            }
            State::Foreign => {
                let reason = format!("cannot create Job {name}: it belongs to another object");
                status.end_run(false, reason, now);
                return Ok(Duration::ZERO);
            }
            State::Starting { .. } | State::Running { .. } if is_paused => {
                job::stop(&self.api, namespace, &name).await?;
                status.set(
                    Phase::Running,
                    "stopping after the current tasks, because spec.paused is true",
                );
            }
            // A pod that has run, and was deleted, is missing until the Job has failed.
            State::Starting { since, reason }
                if run.node.is_none() && now.duration_since(since) > START =>
            {
                job::stop(&self.api, namespace, &name).await?;
                let reason = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
                let text = format!("the pod of Job {name} did not start within an hour{reason}");
                status.end_run(false, text, now);
                return Ok(Duration::ZERO);
            }
            State::Starting { reason: Some(reason), .. } => {
                let text = format!("the pod of Job {name} waits: {reason}{later}");
                status.set(Phase::Running, text);
            }
            State::Starting { .. } => status.set(Phase::Running, format!("Job {name}{later}")),
            State::Running { node, problem } => {
                let problem = problem.map(|problem| format!(" waits: {problem}"));
                let problem = problem.unwrap_or_default();
                status.set(Phase::Running, format!("Job {name}{problem}{later}"));
                if let Some(run) = &mut status.run {
                    run.node = node.or(run.node.take());
                }
            }
            State::Stopping { .. } => return Ok(STOPPING),
            State::Succeeded => {
                soak::after_job(status, Ok(()), time, now);
                return Ok(Duration::ZERO);
            }
            State::Failed(reason) => {
                soak::after_job(
                    status,
                    Err(format!("{reason} (kubectl logs job/{name})")),
                    time,
                    now,
                );
                return Ok(Duration::ZERO);
            }
            State::Interrupted if run.job >= run.stage_job + JOBS => {
                status.end_run(false, format!("stopped {JOBS} times, last in Job {name}"), now);
                return Ok(Duration::ZERO);
            }
            State::Interrupted => {
                if let Some(run) = &mut status.run {
                    run.job += 1;
                    // Nodes of another cluster are not those that the run drains.
                    run.avoid = run.node.take().filter(|_| upgrade.spec.kubeconfig.is_none());
                }
                status.set(Phase::Running, "resuming the run with another pod");
                return Ok(Duration::ZERO);
            }
        }
        Ok(PROGRESS)
    }

    async fn nodes(&self, upgrade: &ClusterUpgrade) -> Result<Vec<Node>, ApiError> {
        node::all(&self.cluster(upgrade).await?).await
    }
}

/// Lets a run soak until its next check. Returns the time until then.
fn wait(status: &mut UpgradeStatus, time: SignedDuration, is_paused: bool) -> Duration {
    let Some(run) = status.run.as_mut().filter(|_| !is_paused) else {
        status.set(Phase::Paused, "continues when spec.paused is false");
        return IDLE;
    };
    let (left, end) =
        (run.check_if_due(time, super::now()), run.soak_end(time).unwrap_or_default());
    status.set(Phase::Running, end.strftime("soaks until %F %H:%M UTC").to_string());
    left.map_or(Duration::ZERO, |left| left.unsigned_abs().min(IDLE))
}

/// Sorts versions such as v1.9.0 and v1.10.0 by their numbers.
fn numbers(version: &str) -> Vec<u32> {
    version.split(|c: char| !c.is_ascii_digit()).filter_map(|part| part.parse().ok()).collect()
}

/// Formats the numbers of nodes by version: `2 v1.35.6, 1 v1.36.2`.
fn count_versions(nodes: &[Node]) -> String {
    let mut versions: Vec<_> = nodes.iter().map(Node::kubelet_version).collect();
    versions.sort_by_key(|version| numbers(version));
    let groups = versions.chunk_by(|a, b| a == b);
    let groups: Vec<_> = groups.map(|group| format!("{} {}", group.len(), group[0])).collect();
    groups.join(", ")
}

/// Returns the names of the nodes with the newest version, if there are others.
fn newest(nodes: &[Node]) -> Vec<String> {
    let newest = nodes.iter().map(Node::kubelet_version).max_by_key(|version| numbers(version));
    let (new, old): (Vec<_>, Vec<_>) =
        nodes.iter().partition(|node| Some(node.kubelet_version()) == newest);
    if old.is_empty() {
        Vec::new()
    } else {
        new.iter().map(|node| node.name().to_owned()).collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn nodes_are_counted_and_chosen_by_version() {
        let node = |name: &str, version: &str| {
            let node = json!({"metadata": {"name": name}, "status": {"nodeInfo": {"kubeletVersion": version}}});
            Node::read(&node).expect("a node")
        };
        let mixed = [node("a", "v1.10.1"), node("b", "v1.9.12"), node("c", "v1.9.12")];
        assert_eq!(count_versions(&mixed), "2 v1.9.12, 1 v1.10.1");
        assert_eq!(newest(&mixed), ["a"]);
        assert!(newest(&mixed[1..]).is_empty());
    }
}
