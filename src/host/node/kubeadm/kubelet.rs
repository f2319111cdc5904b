//! Restarts of the kubelet that end its waiting while static pods are replaced.

use std::fs;
use std::path::PathBuf;

use crate::module_utils::process::Process;
use crate::module_utils::processes;
use crate::version::Version;

/// From this minor version on, a kubelet looks only every 10 to 15 seconds whether a static pod's predecessor has ended.
const DELAYS_PODS: u32 = 22;

/// Returns whether a restart lets the kubelet start a replaced static pod earlier.
pub(super) fn delays_pods() -> bool {
    let version = || {
        let output = Process::new(program()?).arg("--version").run().ok()?;
        Version::parse(output.stdout.split_whitespace().last()?)
    };
    version().is_some_and(|version| version.minor >= DELAYS_PODS)
}

/// Restarts the kubelet, unless it was stopped, or that would start another version on a node that is not drained.
pub(super) fn restart() {
    if program().is_some() {
        let _ = Process::new("systemctl").args(["restart", "kubelet"]).run();
    }
}

/// Returns the program of the running kubelet, unless it has been replaced.
fn program() -> Option<PathBuf> {
    let process = processes::outside_of_containers("kubelet").next()?;
    // The name of a replaced file ends with " (deleted)".
    fs::read_link(format!("/proc/{process}/exe")).ok().filter(|program| program.exists())
}
