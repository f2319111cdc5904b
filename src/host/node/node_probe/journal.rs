//! The last errors of the kubelet and of the container runtime.

use std::time::Duration;

use crate::module_utils::Context;
use crate::module_utils::process::Process;

const UNITS: [&str; 4] = ["kubelet", "containerd", "crio", "cri-docker"];
const TIMEOUT: Duration = Duration::from_secs(10);
/// Number of errors of each unit.
const SHOWN: usize = 2;
/// Number of characters of each.
const LENGTH: usize = 400;

/// Returns the errors of the last minutes, each after the name of its unit.
pub(super) fn errors(context: &Context) -> Vec<String> {
    let mut lines = Vec::new();
    for unit in UNITS {
        let options = ["-u", unit, "--since=-6min", "-n", "500", "--no-pager", "-q", "-o", "cat"];
        let journal = Process::new("journalctl").in_context(context).args(options);
        let log = journal.timeout(TIMEOUT).run().map(|output| output.stdout).unwrap_or_default();
        lines.extend(last_errors(&log).into_iter().map(|line| format!("{unit}: {line}")));
    }
    lines
}

fn last_errors(log: &str) -> Vec<String> {
    let errors: Vec<_> = log.lines().filter_map(error_text).collect();
    let last = &errors[errors.len().saturating_sub(SHOWN)..];
    last.iter().map(|line| line.chars().take(LENGTH).collect()).collect()
}

/// Returns the message of a line of klog, logrus or systemd, if it is an error.
fn error_text(line: &str) -> Option<&str> {
    let is_klog = line.starts_with(['E', 'F'])
        && line.get(1..5).is_some_and(|date| date.bytes().all(|byte| byte.is_ascii_digit()));
    if is_klog {
        return line.split_once("] ").map(|(_, message)| message);
    }

    let of_logrus = line.split_once("level=error ").or_else(|| line.split_once("level=fatal "));
    of_logrus.map(|(_, message)| message).or(line.contains(": Failed with result").then_some(line))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_errors_are_taken_without_their_prefixes() {
        let log = "E1230 10:00:00.000001  7 old.go:1] \"old\"\n\
                   time=\"now\" level=error msg=\"no plugin\"\n\
                   Enabled a unit\n\
                   E1230 10:00:01.000001  7 pod.go:2] \"no sandbox\"\n\
                   I1230 10:00:02.000001  7 pod.go:3] \"fine\"\n";

        assert_eq!(last_errors(log), ["msg=\"no plugin\"", "\"no sandbox\""]);
    }
}
