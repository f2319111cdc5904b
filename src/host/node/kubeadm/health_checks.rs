//! Repetition of kubeadm's health checks, which start a Job in the cluster.

use super::preflight;
use crate::module_utils::Failure;
use crate::module_utils::process::{Output, Process};

/// Number of times that health checks are repeated.
const REPETITIONS: u32 = 3;

/// Runs kubeadm. It runs again if the Job of its check was deleted by somebody else, such as the end of an earlier check,
/// and once more if it was too slow. kubeadm waits 15 seconds for it, which is also how long controllers can need to take
/// over after they were restarted. Nothing is changed before the checks.
pub(crate) fn run(process: &Process) -> Result<Output, Failure> {
    let mut output = process.run()?;
    let mut was_slow = false;
    for _ in 0..REPETITIONS {
        let findings = preflight::findings(&output.stderr);
        let is_slow = preflight::only_slow_job(&findings);
        let is_repeated = preflight::only_deleted_job(&findings) || is_slow && !was_slow;
        if output.success() || !is_repeated {
            break;
        }
        was_slow |= is_slow;
        output = process.run()?;
    }
    Ok(output)
}
