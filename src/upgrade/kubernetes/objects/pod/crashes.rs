//! The restarts of a pod's containers.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use serde::Deserialize;

use super::Pod;
use super::detail::{ContainerStatus, Period};
use crate::objects::Object;
use crate::{Api, Query, log_line};

/// Time for a kubelet to return a log.
const ANSWER: std::time::Duration = std::time::Duration::from_secs(3);
/// A container is unstable after this many restarts, until it has run for as long as the kubelet needs to forget them.
const RESTARTS: u32 = 3;
const STABLE: SignedDuration = SignedDuration::from_mins(10);
/// Longest time for which a container has to stay up after a crash.
pub const PROBATION: SignedDuration = SignedDuration::from_mins(2);

/// Facts about the runs of a pod's containers.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(from = "Vec<ContainerStatus>")]
pub(super) struct Runs {
    /// End of the last short run of a container that has restarted often.
    repeated_crash: Option<Timestamp>,
    last_crash: Option<Box<Crash>>,
    /// Whether a container has restarted, after a crash or a reboot.
    pub(super) has_restarted: bool,
    /// Start of the youngest container that runs.
    started: Option<Timestamp>,
    /// Reason why a container cannot start, such as `ImagePullBackOff`.
    pub(super) obstacle: Option<Box<str>>,
}

/// The end of a container's previous run.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Crash {
    pub container: String,
    pub exit_code: i32,
    pub started: Timestamp,
    pub finished: Timestamp,
    /// Start of its present run.
    restarted: Option<Timestamp>,
}

impl Crash {
    pub(crate) fn lasted(&self) -> SignedDuration {
        self.finished.duration_since(self.started)
    }

    /// Returns whether the container has since stayed up twice as long as it lasted, or for the whole probation.
    pub(crate) fn is_overcome(&self, now: Timestamp) -> bool {
        let needed = PROBATION.min(self.lasted().saturating_mul(2));
        self.restarted.is_some_and(|restarted| now.duration_since(restarted) >= needed)
    }
}

impl From<Vec<ContainerStatus>> for Runs {
    fn from(containers: Vec<ContainerStatus>) -> Self {
        let crashes =
            containers.iter().filter_map(|container| Some((container, container.crash()?)));
        let repeated = crashes.clone().filter(|(container, crash)| {
            container.restart_count >= RESTARTS && crash.lasted() < STABLE
        });
        Self {
            repeated_crash: repeated.map(|(_, crash)| crash.finished).max(),
            last_crash: crashes
                .map(|(_, crash)| Box::new(crash))
                .max_by_key(|crash| crash.finished),
            has_restarted: containers.iter().any(|container| container.restart_count > 0),
            started: containers.iter().filter_map(ContainerStatus::running_since).max(),
            obstacle: containers.iter().find_map(ContainerStatus::obstacle).map(Box::from),
        }
    }
}

impl ContainerStatus {
    fn running_since(&self) -> Option<Timestamp> {
        self.state.running.as_ref()?.started_at
    }

    fn obstacle(&self) -> Option<&str> {
        match self.state.waiting.as_ref()?.reason.as_str() {
            "" | "ContainerCreating" | "PodInitializing" => None,
            // The kubelet alternates between both.
            "ErrImagePull" => Some("ImagePullBackOff"),
            reason => Some(reason),
        }
    }

    fn crash(&self) -> Option<Crash> {
        let Period { reason, exit_code, started_at, finished_at, .. } =
            self.last_state.terminated.as_ref()?;
        let crash = Crash {
            container: self.name.clone(),
            exit_code: *exit_code,
            started: (*started_at)?,
            finished: (*finished_at)?,
            restarted: self.running_since(),
        };
        // A reboot ends containers for an unknown reason.
        (reason != "Unknown").then_some(crash)
    }
}

/// Returns the workloads with a pod that keeps crashing or does not become ready.
pub fn failing_workloads(pods: &[Pod], now: Timestamp) -> Vec<String> {
    let failing = pods.iter().filter(|pod| pod.is_failing(now)).filter_map(Pod::workload);
    failing.collect::<BTreeSet<_>>().into_iter().collect()
}

impl Pod {
    /// Returns whether one of its containers keeps crashing, even if it runs at this moment.
    pub fn is_unstable(&self, now: Timestamp) -> bool {
        let last = self.status.container_statuses.repeated_crash;
        last.is_some_and(|crash| now.duration_since(crash) < STABLE)
    }

    /// Returns whether it belongs to a workload, and keeps crashing or has been unready for longer than a start takes.
    fn is_failing(&self, now: Timestamp) -> bool {
        let never_started =
            self.status.phase == "Pending" && !self.is_created_since(now - super::STARTUP);
        self.is_long_lived()
            && !self.is_finished()
            && (never_started || self.is_unstable(now) || self.has_long_been_unready(now))
    }

    /// Returns the last crash of a container that has not stayed up for long enough since.
    pub(crate) fn recent_crash(&self, now: Timestamp) -> Option<&Crash> {
        self.status.container_statuses.last_crash.as_deref().filter(|crash| !crash.is_overcome(now))
    }

    /// Returns whether one of its containers has ended before.
    pub fn has_crashed(&self) -> bool {
        let Runs { last_crash, obstacle, .. } = &self.status.container_statuses;
        last_crash.is_some() || obstacle.as_deref() == Some("CrashLoopBackOff")
    }

    /// Quotes the last line that a container wrote before its crash, or else its only container's last line. Returns None
    /// if its kubelet does not answer.
    pub async fn last_line(&self, api: &Api) -> Option<String> {
        let path =
            Self::path(&self.metadata.namespace, &self.metadata.name).ok()?.subresource("log");
        let mut query = Query::default().with("tailLines", "5");
        if let Some(crash) = &self.status.container_statuses.last_crash {
            query = query.with("container", &crash.container).with("previous", "true");
        }

        // Without the container's log, a kubelet answers with its own error.
        let log = tokio::time::timeout(ANSWER, api.text(&path, &query)).await.ok()?.ok()?;
        log_line::last(&log).filter(|line| !line.starts_with("unable to retrieve container logs"))
    }

    /// Returns the start of its youngest running container.
    pub fn started(&self) -> Option<Timestamp> {
        self.status.container_statuses.started
    }
}
