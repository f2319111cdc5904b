//! `kubelet_status`: how long the kubelet has been running.

use std::fs;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, processes,
};

/// Clock ticks per second in `/proc/PID/stat`, which are the same on all architectures.
const TICKS: f64 = 100.0;

/// Returns for how many seconds the kubelet of this host has been running, as `seconds`; null if it is not
/// running. Changes nothing.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct KubeletStatus {}

impl Module for KubeletStatus {
    const DECLARATION: Declaration =
        Declaration::new("kubelet_status", Repeat::Reads, Locking::None, ClusterEffect::None);

    fn run(self, _context: &Context) -> Result<Outcome, Failure> {
        let ages = processes::outside_of_containers("kubelet").filter_map(age);
        let youngest = ages.min_by(f64::total_cmp).map(f64::floor);
        Ok(Outcome::default().with("seconds", youngest))
    }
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
