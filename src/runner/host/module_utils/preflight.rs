//! kubeadm's preflight checks: their results, and the repetition of those that fail by chance.

use schemars::JsonSchema;
use serde::Serialize;

use crate::module_utils::process::{Output, Process};
use crate::module_utils::{Failure, Milestone};

/// Name of the check of the host's kernel and control groups.
pub const SYSTEM: &str = "SystemVerification";
/// Number of times that health checks are repeated. kubeadm waits 15 seconds for each Job. After an outage of the API,
/// controllers need that long to take over, and a kubelet can wait a minute before it watches its pods again.
const REPETITIONS: u32 = 5;

/// A finding. `id` is its name for `--ignore-preflight-errors`.
#[derive(Debug, PartialEq, Serialize, JsonSchema)]
pub struct Finding {
    pub id: String,
    /// `error` or `warning`.
    pub severity: &'static str,
    pub message: String,
}

impl Finding {
    pub fn is_error(&self) -> bool {
        self.severity == "error"
    }
}

/// Runs kubeadm. It runs again if the Job of its check was deleted by somebody else, such as the end of an earlier check,
/// or was too slow. Nothing is changed before the checks.
pub fn run(process: &Process) -> Result<Output, Failure> {
    let mut output = process.run()?;
    for _ in 0..REPETITIONS {
        let findings = findings(&output.stderr);
        let is_repeated = only_deleted_job(&findings) || only_slow_job(&findings);
        if output.success() || !is_repeated {
            break;
        }
        output = process.run()?;
    }
    Ok(output)
}

/// Adds checks to those that are ignored. kubeadm refuses others next to `all`.
pub fn ignore(ignored: &mut Vec<String>, checks: &[&str]) {
    if !ignored.iter().any(|name| name.eq_ignore_ascii_case("all")) {
        ignored.extend(checks.iter().map(|name| (*name).to_owned()));
    }
}

/// Returns the checks that a run has to ignore to get past the errors in kubeadm's output.
pub fn remedy(output: &Output, ignored: &[String]) -> Option<Milestone> {
    let errors = findings(&output.stderr).into_iter().filter(Finding::is_error);
    Milestone::failed_checks(errors.map(|error| error.id), ignored)
}

/// Parses lines of the form `[ERROR Name]: message`, which all versions since 1.20 print. A message that ends with a colon
/// continues in the next line.
pub fn findings(stderr: &str) -> Vec<Finding> {
    let next_lines = stderr.lines().skip(1).chain([""]);
    let complete = |(line, next): (&str, &str)| {
        let mut found = finding(line)?;
        if found.message.ends_with(':') && !next.trim().is_empty() && finding(next).is_none() {
            found.message += &format!(" {}", next.trim());
        }
        Some(found)
    };
    stderr.lines().zip(next_lines).filter_map(complete).collect()
}

/// Returns the lines of kubeadm's error, without the warnings and the log around it.
pub fn error_lines(stderr: &str) -> Vec<&str> {
    let is_noise = |line: &str| {
        let is_log = line.starts_with(['W', 'I']) && line.contains(".go:");
        let others =
            ["[WARNING ", "To see the stack trace", r#"{"level":"warn""#, r#"{"level":"info""#];
        line.is_empty() || is_log || others.iter().any(|start| line.starts_with(start))
    };
    let mut lines: Vec<_> = stderr.lines().map(str::trim).filter(|line| !is_noise(line)).collect();

    // A warning can have further lines. Since 1.34, the failed checks come before the error.
    let is_error = |line: &&str| {
        line.starts_with("error") || line.starts_with("[ERROR ") || line.contains("] FATAL")
    };
    lines.drain(..lines.iter().position(is_error).unwrap_or(0));
    lines
}

/// Returns whether version 1 of control groups is the only error.
pub fn only_cgroup_v1(findings: &[Finding]) -> bool {
    all_errors(findings, |error| error.id == SYSTEM && error.message.starts_with("cgroups v1 "))
}

/// Returns whether the only error is that the Job of the health check was deleted before kubeadm could
/// do it. The check itself has succeeded.
fn only_deleted_job(findings: &[Finding]) -> bool {
    all_errors(findings, |error| {
        error.id == "CreateJob"
            && error.message.starts_with("could not delete Job")
            && error.message.ends_with("not found")
    })
}

/// Returns whether the only error is that the Job of the health check did not end in time, as on a node that had to pull
/// its image first.
fn only_slow_job(findings: &[Finding]) -> bool {
    all_errors(findings, |error| {
        error.id == "CreateJob" && error.message.contains("did not complete in")
    })
}

/// Returns whether the only error is that control plane nodes are not Ready.
pub fn only_unready_nodes(findings: &[Finding]) -> bool {
    all_errors(findings, |error| error.id == "ControlPlaneNodesReady")
}

/// Returns whether there are errors, and all of them match.
fn all_errors(findings: &[Finding], matches: impl Fn(&Finding) -> bool) -> bool {
    let mut errors = findings.iter().filter(|finding| finding.is_error()).peekable();
    errors.peek().is_some() && errors.all(matches)
}

fn finding(line: &str) -> Option<Finding> {
    let (head, message) = line.trim().strip_prefix('[')?.split_once("]: ")?;
    let (severity, id) = head.split_once(' ')?;
    let severity = match severity {
        "ERROR" => "error",
        "WARNING" => "warning",
        _ => return None,
    };
    Some(Finding { id: id.to_owned(), severity, message: message.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_continues_after_its_colon() {
        let stderr = "\t[ERROR A]: cannot migrate the following plugins:\n[Plugin \"grpc\" is unsupported]\n\
            \t[ERROR B]: errors:\n\t[ERROR C]: in use\n[preflight] If you know what you are doing";

        let messages: Vec<_> = findings(stderr).into_iter().map(|found| found.message).collect();

        let first = "cannot migrate the following plugins: [Plugin \"grpc\" is unsupported]";
        assert_eq!(messages, [first, "errors:", "in use"]);
    }

    #[test]
    fn cgroup_v1_is_recognized_as_the_only_error() {
        let refused =
            include_str!("../../../../tests/data/kubeadm/1.35.6-apply-cgroup-v1.stderr.txt");
        assert!(only_cgroup_v1(&findings(refused)));
        let other = format!("{refused}\t[ERROR SystemVerification]: missing cgroups: memory\n");
        assert!(!only_cgroup_v1(&findings(&other)));
        assert!(!only_cgroup_v1(&[]));
    }

    #[test]
    fn deleted_job_of_health_check_is_recognized_as_the_only_error() {
        let text =
            include_str!("../../../../tests/data/kubeadm/1.21.2-apply-health-job.stderr.txt");
        assert!(only_deleted_job(&findings(text)));
        let other = text.replace("could not delete", "could not create");
        assert!(!only_deleted_job(&findings(&other)));
    }

    #[test]
    fn slow_job_of_health_check_is_recognized_as_the_only_error() {
        let text = "[ERROR CreateJob]: Job \"upgrade-health-check\" in the namespace \"kube-system\" \
                    did not complete in 15s: no condition of type Complete\n";
        assert!(only_slow_job(&findings(text)) && !only_deleted_job(&findings(text)));
        assert!(!only_slow_job(&findings(&format!("{text}[ERROR Port]: in use\n"))));
    }

    #[test]
    fn findings_have_their_names() {
        let text = include_str!("../../../../tests/data/kubeadm/1.21.2-apply-preflight.stderr.txt");
        let found = findings(text);
        let ids: Vec<_> = found.iter().map(|finding| finding.id.as_str()).collect();
        assert_eq!(ids, ["CoreDNSUnsupportedPlugins", "CoreDNSMigration"]);
        assert!(found.iter().all(|finding| finding.severity == "error"));
        assert_eq!(found[0].message, "start version '' not supported");
    }
}
