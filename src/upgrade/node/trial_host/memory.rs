//! The memory of a trial. A control group limits all of it, also the files, and the kernel ends the trial first.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::kubelet::eviction::{Signal, Thresholds};
use crate::wait::{self, Limit};
use kup_host::module_utils::{Failure, processes};

const PREFIX: &str = "kup-play-trial-";
/// Memory that the new programs need, in bytes.
const PROGRAMS: u64 = 700 << 20;
/// The snapshot, the restored data and etcd's own memory, as a multiple of the size of its database.
const COPIES: u64 = 3;
/// Share of the processors with cgroup v2, where all pods of a node have about 39 for each processor.
const CPU_WEIGHT: &str = "10";
/// Age from which an empty group is not that of a trial that starts.
const STALE: Duration = Duration::from_secs(600);
const PAUSE: Duration = Duration::from_millis(100);

/// Memory of a trial, in MB.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Usage {
    pub limit: u64,
    /// Includes cached files. `None` before Linux 5.19 with cgroup v2.
    pub peak: Option<u64>,
    /// Set if the kernel has ended a process at the limit.
    pub is_exceeded: bool,
}

impl Usage {
    /// Returns the reason why the trial has no result, if that is its memory.
    pub fn problem(&self) -> Option<String> {
        let limit = self.limit;
        self.is_exceeded
            .then(|| format!("it needs more than the {limit} MB of memory that the host can spare"))
    }
}

/// Returns the limit in bytes for a copy of this database, or the reason why the host has too little memory.
pub(super) fn limit(database: u64) -> Result<u64, String> {
    let available = kilobytes("/proc/meminfo", "MemAvailable:").unwrap_or_default();
    let servers = ["etcd", "kube-apiserver"].into_iter().flat_map(processes::by_program);
    let running =
        servers.filter_map(|process| kilobytes(&format!("/proc/{process}/status"), "RssAnon:"));
    let total = kilobytes("/proc/meminfo", "MemTotal:").unwrap_or_default();
    let reserved = Thresholds::read().reserved(Signal::Memory, total << 10);
    limit_for(database, running.sum::<u64>() << 10, (available << 10).saturating_sub(reserved))
}

/// Without caches, the copies of the servers need less than those that are running. A quarter of the memory that is
/// available above the kubelet's threshold remains for these.
fn limit_for(database: u64, running: u64, available: u64) -> Result<u64, String> {
    let (needed, spare) = (PROGRAMS + COPIES * database, available / 4 * 3);
    match spare < needed {
        true => Err(format!(
            "it needs {} MB of memory, and the host can spare {} MB",
            needed >> 20,
            spare >> 20
        )),
        false => Ok(spare.min(needed + running.max(PROGRAMS))),
    }
}

/// Returns the heap at which the API server collects its garbage early, in bytes.
pub(super) fn heap(limit: u64) -> u64 {
    limit / 4
}

fn kilobytes(file: &str, key: &str) -> Option<u64> {
    let text = fs::read_to_string(file).ok()?;
    text.lines().find_map(|line| line.strip_prefix(key))?.split_whitespace().next()?.parse().ok()
}

/// The control group of a trial.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Group {
    directory: PathBuf,
    is_v1: bool,
}

impl Group {
    /// Chooses a name, and removes the empty groups of agents that were killed.
    pub(super) fn new() -> Self {
        let is_v1 = !Path::new("/sys/fs/cgroup/cgroup.controllers").exists();
        let root = Path::new(if is_v1 { "/sys/fs/cgroup/memory" } else { "/sys/fs/cgroup" });
        for entry in fs::read_dir(root).into_iter().flatten().flatten() {
            let age =
                entry.metadata().and_then(|it| it.modified()).ok().and_then(|it| it.elapsed().ok());
            if entry.file_name().to_string_lossy().starts_with(PREFIX) && age > Some(STALE) {
                let _ = fs::remove_dir(entry.path());
            }
        }
        Self { directory: root.join(format!("{PREFIX}{:x}", rand::random::<u64>())), is_v1 }
    }

    fn file(&self, v1: &str, v2: &str) -> PathBuf {
        self.directory.join(if self.is_v1 { v1 } else { v2 })
    }

    /// Moves this process into the group. There is no trial without a limit.
    pub(super) fn enter(&self, limit: u64) -> Result<(), Failure> {
        let enter = || -> io::Result<()> {
            fs::write("/proc/self/oom_score_adj", "1000")?;
            fs::create_dir(&self.directory)?;
            fs::write(self.file("memory.limit_in_bytes", "memory.max"), limit.to_string())?;
            // Only if the kernel counts swap.
            let swap = if self.is_v1 { limit } else { 0 };
            let _ = fs::write(
                self.file("memory.memsw.limit_in_bytes", "memory.swap.max"),
                swap.to_string(),
            );
            // By default, it would get more of the processors than all pods together.
            let _ = fs::write(self.directory.join("cpu.weight"), CPU_WEIGHT);
            fs::write(self.directory.join("cgroup.procs"), "0")
        };
        enter().map_err(|error| {
            Failure::new(format!(
                "cannot limit its memory in {}: {error}",
                self.directory.display()
            ))
        })
    }

    pub(super) fn usage(&self) -> Option<Usage> {
        let read = |v1, v2| fs::read_to_string(self.file(v1, v2)).ok();
        let megabytes = |v1, v2| Some(read(v1, v2)?.trim().parse::<u64>().ok()? >> 20);
        let events = read("memory.oom_control", "memory.events").unwrap_or_default();
        Some(Usage {
            limit: megabytes("memory.limit_in_bytes", "memory.max")?,
            peak: megabytes("memory.max_usage_in_bytes", "memory.peak"),
            is_exceeded: events
                .lines()
                .any(|line| line.strip_prefix("oom_kill ").is_some_and(|n| n != "0")),
        })
    }

    /// Removes the group, whose processes are ending.
    pub(super) fn remove(&self) {
        wait::until(Limit::from_attempts(100, PAUSE).uninterrupted(), || {
            let removed = fs::remove_dir(&self.directory);
            !removed.is_err_and(|error| error.kind() == io::ErrorKind::ResourceBusy)
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limit_leaves_memory_for_the_control_plane() {
        let limit = |database: u64, running: u64, available: u64| {
            limit_for(database << 20, running << 20, available << 20).map(|bytes| bytes >> 20)
        };
        assert_eq!(limit(100, 300, 16_000), Ok(1700));
        assert_eq!(limit(100, 5000, 4000), Ok(3000));
        let reason = limit(1000, 300, 4000).expect_err("too little");
        assert_eq!(reason, "it needs 3700 MB of memory, and the host can spare 3000 MB");
    }
}
