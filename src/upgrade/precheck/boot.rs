//! Reasons why a node would not work after a reboot.

use super::finding::{Finding, Id};
use super::next_start;
use crate::actions::{Context, Error};
use crate::terminal::AS_ROOT;
use kup_node::boot_host::{BootHost, Obstacle, Subject};
use kup_node::start_host::Program;

/// Checks the task's host. `gets_kernel` if a kernel is installed before the reboot.
pub(crate) async fn check(context: &Context, gets_kernel: bool) -> Result<Vec<Finding>, Error> {
    let host = &context.host;
    let found = context.call(host, BootHost::call(gets_kernel)).await?;

    let findings =
        found.obstacles.into_iter().map(|Obstacle { subject, is_certain, evidence, command }| {
            let id = match subject {
                Subject::Swap => Id::BootSwap,
                Subject::Unit => Id::BootUnit,
                Subject::KernelSetting => Id::BootKernelSetting,
                Subject::Mount => Id::BootMount,
                Subject::Kernel => Id::BootKernel,
            };
            Finding::error(id, host, evidence)
                .error_if(is_certain)
                .fix(format!("{AS_ROOT}\n{command}"))
        });
    Ok(findings.chain(next_start::check(context, &[Program::Host], &[]).await?).collect())
}
