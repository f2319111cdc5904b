//! `kubelet_status`: how long the kubelet has been running.

use std::fs;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::kubeadm;
use crate::module_utils::args::Flag;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, processes,
};

/// Clock ticks per second in `/proc/PID/stat`, which are the same on all architectures.
const TICKS: f64 = 100.0;
/// Seconds after which a new kubelet has restarted the pods that it restarts.
pub const SETTLED: u64 = 10;

/// Returns for how many seconds the kubelet of this host has been running, as `seconds`; null if it is not
/// running. Changes nothing.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct KubeletStatus {
    /// On a control plane, wait until the kubelet has been running for ten seconds and the API server is ready, for two minutes
    /// at most: a new version can restart all pods. The run's report counts the time without the API server. Default: `false`.
    #[serde(default)]
    settle: Flag,
}

impl Module for KubeletStatus {
    const DECLARATION: Declaration =
        Declaration::new("kubelet_status", Repeat::Reads, Locking::None, ClusterEffect::None);

    fn run(self, _context: &Context) -> Result<Outcome, Failure> {
        let outage = self.settle.0.then(|| {
            let age = youngest().and_then(|age| Duration::try_from_secs_f64(age).ok());
            let left = Duration::from_secs(SETTLED).saturating_sub(age.unwrap_or_default());
            kubeadm::await_api_server(left)
        });
        let seconds = youngest().map(f64::floor);
        Ok(Outcome::default().with("seconds", seconds).with_milestones(outage.flatten()))
    }
}

/// Returns for how many seconds the latest kubelet has been running.
fn youngest() -> Option<f64> {
    processes::outside_of_containers("kubelet").filter_map(age).min_by(f64::total_cmp)
}

/// Returns for how many seconds a process has been running.
fn age(process: u32) -> Option<f64> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    let uptime = fs::read_to_string("/proc/uptime").ok()?;
    Some(uptime.split(' ').next()?.parse::<f64>().ok()? - start_time(&stat)?)
}

/// Returns the start of a process in seconds after the start of the host.
fn start_time(stat: &str) -> Option<f64> {
    // The name in parentheses may contain spaces. The start time is the 22nd field.
    let (_, fields) = stat.rsplit_once(')')?;
    let ticks: f64 = fields.split_whitespace().nth(19)?.parse().ok()?;
    Some(ticks / TICKS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn start_time_is_found_after_a_name_with_spaces() {
        let stat = "7 (a (b) c) S 1 7 7 0 -1 4194560 1 0 0 0 3 2 0 0 20 0 1 0 12345 1 1";
        assert_eq!(start_time(stat), Some(123.45));
    }

    #[test]
    fn age_of_this_test_is_known() {
        let age = age(std::process::id()).expect("an age");
        assert!((-1.0..3600.0).contains(&age), "{age}");
    }
}
