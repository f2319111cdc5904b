//! The last errors of the kubelet and of the container runtime.

use std::time::Duration;

use kup_host::module_utils::Context;
use kup_host::module_utils::process::Process;

const UNITS: [&str; 4] = ["kubelet", "containerd", "crio", "cri-docker"];
const TIMEOUT: Duration = Duration::from_secs(10);
/// Number of characters of an error.
const LENGTH: usize = 400;

/// Returns the last error of each unit within the last minutes, after its name.
pub(super) fn errors(context: &Context) -> Vec<String> {
    let mut lines = Vec::new();
    for unit in UNITS {
        let options = ["-u", unit, "--since=-6min", "-n", "500", "--no-pager", "-q", "-o", "cat"];
        let journal = Process::new("journalctl").in_context(context).args(options);
        let log = journal.timeout(TIMEOUT).run().map(|output| output.stdout).unwrap_or_default();
        lines.extend(last_error(&log).map(|line| format!("{unit}: {line}")));
    }
    lines
}

fn last_error(log: &str) -> Option<String> {
    let error = log.lines().rev().find_map(error_text)?;
    Some(error.replace('\\', "").chars().take(LENGTH).collect())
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
    fn last_error_is_taken_without_its_prefix() {
        let of_kubelet = "E1230 10:00:00.000001  7 old.go:1] old\n\
                          E1230 10:00:01.000001  7 pod.go:2] no sandbox\n\
                          Enabled a unit\n\
                          I1230 10:00:02.000001  7 pod.go:3] fine\n";
        let of_runtime = r#"time="now" level=error msg="no \"bridge\"""#;

        assert_eq!(last_error(of_kubelet).as_deref(), Some("no sandbox"));
        assert_eq!(last_error(of_runtime).as_deref(), Some(r#"msg="no "bridge"""#));
    }
}
