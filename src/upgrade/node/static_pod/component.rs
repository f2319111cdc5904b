//! A static pod of the control plane on this host: its process and its health.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use super::{Manifest, Probe, chain, logs, readiness};
use crate::layout::{self, API_SERVER, Root};
use crate::wait::{self, Attempt, Limit};
use kup_host::module_utils::http::Request;
use kup_host::module_utils::{Failure, processes};

const PAUSE: Duration = Duration::from_millis(200);
/// Time for which a component has to stay healthy.
const STEADY: Duration = Duration::from_secs(2);
/// Number of restarts of a container after which it is not waited for.
const CRASHES: u32 = 2;

pub(crate) struct Component {
    pub name: &'static str,
    pub manifest: Manifest,
}

impl Component {
    /// Returns the components that have a manifest, etcd first.
    pub(crate) fn all(root: Root) -> Vec<Self> {
        let read = |name: &'static str| {
            let text = fs::read_to_string(root.path(&layout::manifest(name))).ok()?;
            Some(Self { name, manifest: Manifest::parse(name, &text) })
        };
        layout::STATIC_PODS.into_iter().filter_map(read).collect()
    }

    /// Returns the process with the command line of the manifest.
    pub(crate) fn process(&self) -> Option<u32> {
        processes::by_command(&self.manifest.command())
    }

    /// Returns the process if it has started before this time.
    pub(crate) fn process_before(&self, time: SystemTime) -> Option<u32> {
        self.process().filter(|process| is_older(*process, time))
    }

    /// Returns whether the process of the manifest runs, and is healthy.
    pub(crate) fn works(&self) -> bool {
        self.process().is_some() && self.is_healthy()
    }

    fn is_healthy(&self) -> bool {
        self.unreadiness().is_none()
    }

    /// Asks the component as the kubelet does, and returns the answer unless it is ready. Without a probe, it counts as ready.
    pub(super) fn unreadiness(&self) -> Option<String> {
        if self.name == API_SERVER {
            return Probe::new(|name| self.manifest.flag(name)).unreadiness();
        }

        let url = self.manifest.probe_url()?;
        readiness::refusal(&Request {
            validate_certs: false,
            use_proxy: false,
            use_netrc: false,
            ..Request::get(&url)
        })
    }

    /// Waits until a process that has started after `since` is healthy. Fails early if its container crash-loops.
    pub(crate) fn wait(&self, since: SystemTime, time: Duration) -> Result<(), Failure> {
        self.wait_within(since, time.as_secs(), Limit::new(time, PAUSE), Self::process_since)
    }

    /// Waits like [`Self::wait`] for a new image, also if the task is stopped, so that a failure is one of the component.
    pub(crate) fn verify(&self, since: SystemTime, time: Duration) -> Result<(), Failure> {
        let limit = Limit::new(time, PAUSE).uninterrupted();
        self.wait_within(since, time.as_secs(), limit, Self::process_of_new_image)
    }

    fn process_since(&self, time: SystemTime) -> Option<u32> {
        self.process().filter(|process| !is_older(*process, time))
    }

    /// An image can have a wrapper that changes the arguments. The program's name is then enough, if a probe can confirm it.
    pub(super) fn process_of_new_image(&self, since: SystemTime) -> Option<u32> {
        self.process_since(since).or_else(|| {
            self.manifest.probe_url()?;
            super::running(self.name).into_iter().find(|process| !is_older(*process, since))
        })
    }

    fn wait_within(
        &self,
        since: SystemTime,
        seconds: u64,
        limit: Limit,
        find: fn(&Self, SystemTime) -> Option<u32>,
    ) -> Result<(), Failure> {
        let mut health = Health::default();
        let mut restarts = Restarts::default();

        let waited = wait::poll(limit, || {
            let process = find(self, since);
            let healthy = process.filter(|_| self.is_healthy());
            if health.observe(healthy, Instant::now()) >= STEADY {
                return Attempt::Final(Ok(()));
            }

            let is_crashing = restarts.observe(logs::restarts(self.name)) >= CRASHES;
            match process {
                None if is_crashing => Attempt::Final(Err("crash-loops".to_owned())),
                None => Attempt::Pending(Err(format!("has not started after {seconds} seconds"))),
                Some(_) => Attempt::Pending(Err(format!("is not healthy after {seconds} seconds"))),
            }
        });
        waited.map_err(|reason| self.failure(&reason, since))
    }

    fn failure(&self, reason: &str, since: SystemTime) -> Failure {
        let cause = chain::broken_container(self, since);
        let line = cause.as_ref().map(|cause| format!(": {}", cause.line)).unwrap_or_default();
        Failure::new(format!("{} {reason}{line}", self.name))
            .with("log", cause.map(|cause| cause.log).unwrap_or_default())
    }
}

fn is_older(process: u32, time: SystemTime) -> bool {
    processes::started(process).is_some_and(|at| at < time)
}

/// Measures for how long one process has been healthy without interruption.
#[derive(Default)]
struct Health {
    /// The healthy process, and the time since which it is.
    since: Option<(u32, Instant)>,
}

impl Health {
    /// Takes the process that is healthy now, and returns for how long it has been.
    fn observe(&mut self, healthy: Option<u32>, now: Instant) -> Duration {
        match self.since {
            Some((process, since)) if healthy == Some(process) => now - since,
            _ => {
                self.since = healthy.map(|process| (process, now));
                Duration::ZERO
            }
        }
    }
}

/// Counts the restarts of a container during a wait.
#[derive(Default)]
struct Restarts {
    /// The count of the present pod when it was first seen.
    first: Option<u32>,
}

impl Restarts {
    /// Takes the count of the latest pod, if it has one, and returns by how much that has risen.
    fn observe(&mut self, count: Option<u32>) -> u32 {
        match (self.first, count) {
            (Some(first), Some(count)) if count >= first => count - first,
            // A new manifest has a new pod, whose count begins at 0.
            _ => {
                self.first = count;
                0
            }
        }
    }
}

/// Returns the time of a file's last change, or the earliest time if it is missing.
pub(crate) fn modified(path: impl AsRef<Path>) -> SystemTime {
    fs::metadata(path).and_then(|metadata| metadata.modified()).unwrap_or(SystemTime::UNIX_EPOCH)
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::CommandExt;
    use std::process::{Command, Stdio};

    use serde_json::{Value as Json, json};

    use super::*;
    use crate::testing::ClosedPort;

    #[test]
    fn new_image_may_change_the_arguments_of_its_program() {
        let name = &*format!("wrapped-{}", std::process::id()).leak();
        let component = |probe: Json| {
            let container =
                json!({"name": name, "command": [name, "--new"], "livenessProbe": probe});
            Component {
                name,
                manifest: Manifest::new(name, &json!({"spec": {"containers": [container]}})),
            }
        };
        let port = ClosedPort::new();
        let probed = component(json!({"httpGet": {"port": port.number()}}));
        let earlier = SystemTime::UNIX_EPOCH;
        let later = SystemTime::now() + Duration::from_hours(1);

        let child =
            Command::new("sh").arg0(name).args(["-c", "read line"]).stdin(Stdio::piped()).spawn();
        let mut child = child.expect("a process");
        wait::until(Limit::new(Duration::from_mins(5), PAUSE), || super::super::is_running(name));

        assert_eq!(probed.process_of_new_image(earlier), Some(child.id()));
        assert_eq!(probed.process_of_new_image(later), None);
        assert_eq!(component(Json::Null).process_of_new_image(earlier), None);
        let failure = probed.verify(earlier, Duration::ZERO).expect_err("its probe fails");
        assert!(failure.msg.contains("is not healthy"), "{}", failure.msg);
        child.wait().expect("a status");
    }

    #[test]
    fn health_begins_anew_after_a_failure_or_restart() {
        let mut health = Health::default();
        let began = Instant::now();
        let processes = [Some(7), Some(7), Some(7), None, Some(7), Some(7), Some(8), Some(8)];

        let seconds = processes.into_iter().zip(0..).map(|(process, second)| {
            health.observe(process, began + Duration::from_secs(second)).as_secs()
        });

        assert_eq!(seconds.collect::<Vec<_>>(), [0, 1, 2, 0, 0, 1, 0, 1]);
    }

    #[test]
    fn restarts_are_counted_anew_for_a_new_pod() {
        let mut restarts = Restarts::default();
        let counts = [Some(5), Some(6), Some(0), Some(2), None, Some(3), Some(4)];

        assert_eq!(counts.map(|count| restarts.observe(count)), [0, 1, 0, 2, 0, 0, 1]);
    }
}
