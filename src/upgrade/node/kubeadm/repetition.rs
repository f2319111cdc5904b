//! Repeats an upgrade after failures of kubeadm that pass by themselves.

use std::time::Duration;

use crate::kubectl::Kubectl;
use crate::wait::{self, Limit};
use kup_host::module_utils::process::Output;
use kup_host::module_utils::{Failure, Progress};

const REPETITIONS: usize = 2;
/// Time for a restarted API server to read its roles.
const ROLES: Limit = Limit::new(Duration::from_secs(120), Duration::from_secs(1));

/// Returns the first output that is not a passing failure, or else the last one.
pub(super) fn run(
    kubectl: &Kubectl,
    progress: &Progress,
    kubeadm: impl Fn() -> Result<Output, Failure>,
) -> Result<Output, Failure> {
    let mut output = kubeadm()?;
    for _ in 0..REPETITIONS {
        let Some(reason) = passing_failure(kubectl, &output) else { break };
        progress.report(&format!("repeating kubeadm, because {reason}"));

        let earlier = output.stdout;
        output = kubeadm()?;
        // It tells which manifests have been replaced.
        output.stdout.insert_str(0, &earlier);
    }
    Ok(output)
}

fn passing_failure(kubectl: &Kubectl, output: &Output) -> Option<&'static str> {
    if output.success() || output.timed_out {
        return None;
    }
    let error = output.stderr.to_lowercase();

    // kubeadm copies the directory of the running etcd, before it replaces a manifest.
    if error.contains("failed to back up etcd data") && error.contains("no such file") {
        let is_full = error.contains("no space left");
        return (!is_full).then_some("etcd has renamed a file while its data were copied");
    }

    // kubeadm has listed the pods before it begins with the components, so it had that right.
    let has_lost_right = output.stdout.contains("[upgrade/staticpods]")
        && error.contains(r#"cannot list resource "pods""#);
    let can_list = || {
        kubectl.run(&["auth", "can-i", "list", "pods"], None).is_ok_and(|answer| answer.success())
    };
    (has_lost_right && wait::until(ROLES, can_list))
        .then_some("the restarted API server had not read its roles yet")
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;
    use crate::testing::FakeNode;

    const VANISHED: &str = "failed to back up etcd data, output: \"cp: cannot stat '0.tmp': No such file or directory\"";
    const FULL: &str =
        "failed to back up etcd data, output: \"cp: error writing 'db': No space left on device\"";
    const FORBIDDEN: &str = r#"User "kubernetes-admin" cannot list resource "pods""#;
    const BEGUN: &str = "[upgrade/staticpods] Preparing";

    /// Returns the number of runs of a kubeadm that fails some times, and whether the last one has succeeded.
    fn runs(stdout: &str, stderr: &str, failures: usize) -> (usize, bool) {
        let node = FakeNode::new().with_program("kubectl", "echo yes");
        let count = Cell::new(0);
        let kubeadm = || {
            let rc = (count.replace(count.get() + 1) < failures).into();
            Ok(Output {
                rc,
                stdout: stdout.to_owned(),
                stderr: stderr.to_owned(),
                timed_out: false,
            })
        };

        let output =
            run(&Kubectl::new(node.context(), "admin.conf"), &Progress::default(), kubeadm);
        (count.get(), output.expect("an output").success())
    }

    #[test]
    fn kubeadm_is_repeated_twice_after_a_passing_failure() {
        assert_eq!(runs("", VANISHED, 1), (2, true));
        assert_eq!(runs(BEGUN, FORBIDDEN, 1), (2, true));
        assert_eq!(runs("", VANISHED, 9), (3, false));
    }

    #[test]
    fn lasting_failure_is_not_repeated() {
        assert_eq!(runs(BEGUN, FULL, 1), (1, false));
        assert_eq!(runs(BEGUN, &format!("{FULL}\n{VANISHED}"), 1), (1, false));
        assert_eq!(runs("", FORBIDDEN, 1), (1, false));
    }
}
