//! A static pod of the control plane on this host: its process, its health, and its restart.

use std::fs;
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use rustix::process::{Pid, Signal, kill_process, test_kill_process};

use super::{Manifest, Probe, logs};
use crate::deadline;
use crate::module_utils::http::{self, Request};
use crate::module_utils::process::stop_requested;
use crate::module_utils::{Context, Failure, processes};
use crate::node::layout::{self, API_SERVER, Root};

const PAUSE: Duration = Duration::from_millis(200);
/// Time for a component to answer its last requests. It would wait much longer for its clients' watches.
const TIME_TO_END: Duration = Duration::from_secs(5);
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

    pub(crate) fn process(&self) -> Option<u32> {
        processes::by_command(&self.manifest.command())
    }

    /// Returns the process if it has started before this time.
    pub(crate) fn process_before(&self, time: SystemTime) -> Option<u32> {
        self.process().filter(|process| processes::started(*process).is_some_and(|at| at < time))
    }

    /// Asks the component as the kubelet does. Without a probe, it counts as healthy.
    fn is_healthy(&self) -> bool {
        let is_local = |address| matches!(address, "0.0.0.0" | "::");
        if self.name == API_SERVER && self.manifest.flag("bind-address").is_none_or(is_local) {
            return Probe::new(|name| self.manifest.flag(name)).is_ready();
        }
        self.manifest.probe_url().is_none_or(|url| {
            let request = Request {
                validate_certs: false,
                use_proxy: false,
                use_netrc: false,
                ..Request::get(&url)
            };
            http::fetch(&request, &Context::default()).status == Some(200)
        })
    }

    /// Waits until a process that has started after `since` is healthy. Fails early if its container keeps ending.
    pub(crate) fn wait(&self, since: SystemTime, limit: Duration) -> Result<(), Failure> {
        let (end, mut healthy, mut first) = (deadline::after(limit), None, None);
        loop {
            let process = self.process().filter(|_| self.process_before(since).is_none());
            healthy = process.filter(|_| self.is_healthy()).map(|process| {
                healthy.filter(|(known, _)| *known == process).unwrap_or((process, Instant::now()))
            });
            if healthy.is_some_and(|(_, at)| at.elapsed() >= STEADY) {
                return Ok(());
            }
            let restarts = logs::restarts(self.name);
            // A new manifest has a new pod, whose count begins at 0.
            first = first.filter(|first| Some(*first) <= restarts).or(restarts);
            let crashes = first.zip(restarts).is_some_and(|(first, now)| now - first >= CRASHES);
            let reason = match process {
                None if crashes => "keeps ending".to_owned(),
                _ if Instant::now() < end && !stop_requested() => {
                    thread::sleep(PAUSE);
                    continue;
                }
                None => format!("has not started after {} seconds", limit.as_secs()),
                Some(_) => format!("is not healthy after {} seconds", limit.as_secs()),
            };
            let log = logs::last_lines(self.name);
            let last =
                log.iter().rev().find(|line| line.to_lowercase().contains("err")).or(log.last());
            let last = last.map_or("it has no log", String::as_str);
            return Err(Failure::new(format!("{} {reason}: {last}", self.name)).with("log", log));
        }
    }
}

/// Ends the process of a container, which the kubelet then starts again.
pub(crate) fn terminate(process: u32) {
    let Some(process) = i32::try_from(process).ok().and_then(Pid::from_raw) else { return };
    for signal in [Signal::TERM, Signal::KILL] {
        let (began, _) = (Instant::now(), kill_process(process, signal));
        while began.elapsed() < TIME_TO_END {
            if test_kill_process(process).is_err() {
                return;
            }
            thread::sleep(PAUSE / 4);
        }
    }
}

/// Returns the time of a file's last change, or the earliest time if it is missing.
pub(crate) fn modified(path: impl AsRef<std::path::Path>) -> SystemTime {
    fs::metadata(path).and_then(|it| it.modified()).unwrap_or(SystemTime::UNIX_EPOCH)
}
