//! Follows a run from one Job to the next until it has ended.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;
use kube::core::DynamicObject;
use kube::runtime::events::EventType;

use super::job_state::{self, State};
use super::resource::{
    ClusterUpgrade, ClusterUpgradeSpec, Phase, Stage, UpgradeRun, UpgradeStatus,
};
use super::{IDLE, Operator, PROGRESS, job, report, soak, validation};
use crate::kubernetes::lease::Observer;
use crate::kubernetes::run_record::RunRecord;
use crate::kubernetes::{ApiError, Node, node};
use crate::upgrade::precheck::few;
use crate::upgrade::waves::Versions;

/// Number of Jobs of a run. Each node can stop a pod once; more Jobs mean that the run makes no progress.
const JOBS: u32 = 30;
/// Time within which the pod of a Job has to start.
const START: SignedDuration = SignedDuration::from_hours(1);
/// Interval at which a Job is read whose pod is being stopped.
const STOPPING: Duration = Duration::from_secs(3);

/// The current Job of a run.
struct Current<'a> {
    /// The upgrade with the spec of the run.
    upgrade: ClusterUpgrade,
    run: &'a UpgradeRun,
    name: String,
    /// End of the messages, if the spec has changed.
    later: &'static str,
    soak: SignedDuration,
    now: Timestamp,
}

impl<'a> Current<'a> {
    fn new(upgrade: &ClusterUpgrade, run: &'a UpgradeRun) -> Self {
        // A mistyped time must not end a soak.
        let [current, started] = [Some(&upgrade.spec), run.spec.as_deref()].map(|spec| {
            spec.and_then(|spec| spec.soak.as_deref())
                .map_or(Ok(SignedDuration::ZERO), |text| validation::duration("soak", text))
        });
        let soak = current.or(started).unwrap_or_default();

        // Another inventory or volume would not fit to the journal of the run.
        let spec = run.spec.as_deref().unwrap_or(&upgrade.spec);
        let others = ClusterUpgradeSpec {
            version: spec.version.clone(),
            channel: spec.channel,
            paused: spec.paused,
            soak: spec.soak.clone(),
            run_as_root: spec.run_as_root,
            ..upgrade.spec.clone()
        };
        let has_changed =
            others != *spec || validation::target(&upgrade.spec).as_ref() != Ok(&run.target);
        let later = if has_changed { "; the next run uses the changed spec" } else { "" };

        let upgrade = ClusterUpgrade { spec: spec.clone(), ..upgrade.clone() };
        Self { name: job::name(&upgrade, run), upgrade, run, later, soak, now: super::now() }
    }
}

impl Operator {
    /// Brings the current run one step further. Returns the time until the next one.
    pub(super) async fn follow(
        &self,
        object: &DynamicObject,
        upgrade: &ClusterUpgrade,
        run: &UpgradeRun,
        status: &mut UpgradeStatus,
    ) -> Result<Duration, ApiError> {
        let is_paused = upgrade.spec.paused;
        let current = Current::new(upgrade, run);
        let Current { upgrade, name, later, now, .. } = &current;
        if run.stage == Some(Stage::Soak) {
            return Ok(wait(status, current.soak, is_paused));
        }

        let state = job_state::read(&self.api, upgrade, name).await?;
        // The API is unavailable while its server is upgraded.
        let nodes = self.observe(upgrade, status).await.unwrap_or_default();
        // The status remembers a stop, because a drain can delete the pod that tells of it. `spec.paused` takes its place.
        if let Some(run) = &mut status.run {
            run.stopped = !is_paused && (run.stopped || state == State::Stopped);
            if run.stopped {
                status.set(
                    Phase::Paused,
                    "stopped by kup-play stop, or for the network plugin; to continue, set spec.paused to true, and then to false",
                );
                return Ok(IDLE);
            }
        }
        match state {
            State::Missing if is_paused => {
                status.set(Phase::Paused, "continues when spec.paused is false");
                return Ok(IDLE);
            }
            State::Missing => self.create_job(&current, &nodes, status).await?,
            State::Starting { .. } | State::Running { .. } if is_paused => {
                job::stop(&self.api, &self.settings.namespace, name).await?;
                status.set(
                    Phase::Running,
                    "stopping after the current tasks, because spec.paused is true",
                );
            }
            // A pod that has run, and was deleted, is missing until the Job has failed.
            State::Starting { since, reason }
                if run.node.is_none() && now.duration_since(since) > START =>
            {
                job::stop(&self.api, &self.settings.namespace, name).await?;
                let reason = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
                status.end_run(
                    false,
                    format!("the pod of Job {name} did not start within an hour{reason}"),
                    *now,
                );
                return Ok(Duration::ZERO);
            }
            State::Starting { reason: Some(reason), .. } => {
                status.set(Phase::Running, format!("the pod of Job {name} waits: {reason}{later}"));
            }
            State::Starting { .. } => status.set(Phase::Running, format!("Job {name}{later}")),
            State::Running { node, problem } => {
                let problem =
                    problem.map(|problem| format!(" waits: {problem}")).unwrap_or_default();
                let position = status.run.as_ref().and_then(position).unwrap_or_default();
                status.set(Phase::Running, format!("{position}Job {name}{problem}{later}"));
                if let Some(run) = &mut status.run {
                    run.node = node.or(run.node.take());
                }
            }
            State::Stopping { .. } => return Ok(STOPPING),
            ended => {
                self.after_job(object, &current, ended, status).await?;
                return Ok(Duration::ZERO);
            }
        }
        Ok(PROGRESS)
    }

    async fn create_job(
        &self,
        current: &Current<'_>,
        nodes: &[Node],
        status: &mut UpgradeStatus,
    ) -> Result<(), ApiError> {
        let Current { upgrade, run, name, later, .. } = current;
        match job::create(&self.api, upgrade, run, &self.settings.image, &newest(nodes)).await {
            // The values of the chart, or a policy, have to change.
            Err(error) if matches!(error.code(), Some(403 | 422)) => {
                status.set(Phase::Running, format!("cannot create Job {name}: {error}"));
                return Ok(());
            }
            created => created?,
        }

        // Only a Job that was interrupted has a successor in the same stage.
        if run.job > run.stage_job.max(1) {
            let previous = job::name(upgrade, &UpgradeRun { job: run.job - 1, ..(*run).clone() });
            job::delete(&self.api, &self.settings.namespace, &previous).await?;
        }
        if let Some(run) = status.run.as_mut().filter(|run| run.job == 1 && !nodes.is_empty()) {
            run.from.clone_from(&status.version);
        }
        status.set(Phase::Running, format!("Job {name}{later}"));
        Ok(())
    }

    /// Continues the run with another Job, or ends it.
    async fn after_job(
        &self,
        object: &DynamicObject,
        current: &Current<'_>,
        state: State,
        status: &mut UpgradeStatus,
    ) -> Result<(), ApiError> {
        let &Current { ref upgrade, run, ref name, soak, now, .. } = current;
        if matches!(state, State::Succeeded(_) | State::Failed(_))
            && let Err(error) =
                report::store(&self.api.clone().with_patience(PROGRESS), upgrade, name).await
        {
            eprintln!("[WARNING]: {}: cannot store the report: {error}", upgrade.name_any());
        }

        let mut next = status.run.clone().unwrap_or_default();
        match state {
            State::Succeeded(result) => {
                if run.stage != Some(Stage::Rollback) {
                    job::delete_failed(&self.api, upgrade).await?;
                }
                soak::after_job(status, Ok(result.map(|result| *result)), soak, now);
            }
            State::Failed(reason) => soak::after_job(
                status,
                Err(format!("{reason} (kubectl logs job/{name})")),
                soak,
                now,
            ),
            State::Foreign => status.end_run(
                false,
                format!("cannot create Job {name}: it belongs to another object"),
                now,
            ),
            _ if run.job >= run.stage_job + JOBS => {
                status.end_run(false, format!("stopped {JOBS} times, last in Job {name}"), now);
            }
            State::NeedsRoot(reason) => {
                let warning = format!(
                    "the Jobs run as root, and violate the Pod Security level restricted: {reason}"
                );
                self.publish(object, EventType::Warning, "RunAsRoot", &warning).await;
                next.spec = Some(Box::new(ClusterUpgradeSpec {
                    run_as_root: true,
                    ..upgrade.spec.clone()
                }));
                status.resume(
                    UpgradeRun { job: run.job + 1, node: None, ..next },
                    "starting again as root",
                );
            }
            _ => {
                // Nodes of another cluster are not those that the run drains.
                next.avoid = next.node.take().filter(|_| upgrade.spec.kubeconfig.is_none());
                status.resume(
                    UpgradeRun { job: run.job + 1, ..next },
                    "resuming the run with another pod",
                );
            }
        }
        Ok(())
    }

    /// Records the versions of the cluster and the position of the run. Returns the nodes.
    async fn observe(
        &self,
        upgrade: &ClusterUpgrade,
        status: &mut UpgradeStatus,
    ) -> Result<Vec<Node>, ApiError> {
        let api = self.cluster(upgrade).await?;
        let nodes = node::all(&api).await?;
        status.nodes = Some(count_versions(&nodes));
        if let Ok(versions) = Versions::read(&api, &nodes).await {
            status.note_version(versions.oldest, super::now());
        }

        // The manifests of an earlier release do not allow this.
        let lock = RunRecord::current(&api, &mut Observer::default()).await.ok().flatten();
        let record = lock
            .map(|(_, record)| record)
            .filter(|record| record.holder.contains("@kup-play ") && !record.phase.is_empty());
        if let Some((run, record)) = status.run.as_mut().zip(record) {
            (run.phase, run.batch) = (Some(record.phase), record.batch);
        }
        Ok(nodes)
    }
}

/// Returns the beginning of the message while a pod runs.
fn position(run: &UpgradeRun) -> Option<String> {
    let batch = if run.batch.is_empty() { String::new() } else { format!(": {}", few(&run.batch)) };
    Some(format!("{}{batch}; ", run.phase.as_ref()?))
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
