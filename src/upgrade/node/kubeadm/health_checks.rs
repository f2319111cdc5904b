//! Repetition of kubeadm's health checks, which start a Job in the cluster.

use std::time::Duration;

use crate::kubectl::Kubectl;
use crate::wait::{self, Attempt, Limit};
use kup_host::module_utils::Failure;
use kup_host::module_utils::preflight;
use kup_host::module_utils::process::{Output, Process};

/// Beginning of the name of the Job.
const JOB: &str = "upgrade-health-check";
/// Longest interval between runs while a node is not Ready.
const PAUSE: Duration = Duration::from_secs(10);

/// Runs kubeadm like [`preflight::run`], and for this time again while a control plane node that is not Ready is its only error.
pub(super) fn run_when_ready(process: &Process, time: Duration) -> Result<Output, Failure> {
    wait::poll(Limit::new(time, PAUSE).with_backoff().uninterrupted(), || {
        match preflight::run(process) {
            Ok(output) if preflight::only_unready_nodes(&preflight::findings(&output.stderr)) => {
                Attempt::Pending(Ok(output))
            }
            result => Attempt::Final(result),
        }
    })
}

/// Deletes the Jobs of a check that has failed, which would stay for good, and adds their last event to its message. Only
/// that tells why a pod was not created.
pub(super) fn clear_failed_jobs(kubectl: &Kubectl, output: &mut Output) {
    let findings = preflight::findings(&output.stderr);
    let Some(failed) = findings.iter().find(|finding| finding.id == "CreateJob") else { return };
    let read = |words: &[&str]| kubectl.run(words, None).unwrap_or_default().stdout;

    let jobs = read(&["get", "jobs", "--output=jsonpath={.items[*].metadata.name}"]);
    let mut reason = None;
    for job in jobs.split_whitespace().filter(|name| name.starts_with(JOB)) {
        let selector = format!("--field-selector=involvedObject.name={job},type=Warning");
        let events = read(&["get", "events", &selector, "--output=jsonpath={.items[*].message}"]);
        reason = events.lines().next().map(str::to_owned).or(reason);
        read(&["delete", "job", job, "--wait=false"]);
    }

    if let Some(reason) = reason {
        // The events of several attempts are the same.
        let reason = reason.split(" Error creating: ").next().unwrap_or_default();
        output.stderr =
            output.stderr.replace(&failed.message, &format!("{}: {reason}", failed.message));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kubeadm_is_repeated_while_a_node_is_not_ready() {
        let runs = |error: &str, seconds| {
            let directory = tempfile::tempdir().expect("a directory");
            let log = directory.path().join("log").display().to_string();
            let script = format!(
                "echo >> {log}; [ $(wc -l < {log}) = 3 ] || {{ echo '[ERROR {error}]: no' >&2; exit 2; }}"
            );
            let process = Process::new("sh").args(["-c", &script]);
            run_when_ready(&process, Duration::from_secs(seconds)).expect("an output");
            std::fs::read_to_string(log).expect("a log").len()
        };
        assert_eq!(runs("ControlPlaneNodesReady", 600), 3);
        assert_eq!(runs("ControlPlaneNodesReady", 0), 1);
        assert_eq!(runs("ImagePull", 600), 1);
    }
}
