//! sshd, which keeps the configuration of its start. Without it, nobody could repair a host after its reboot.

use super::Obstacle;
use kup_host::module_utils::{Context, commands};

pub(super) fn check(context: &Context) -> Option<Obstacle> {
    let output =
        commands::command(context, "sshd").ok()?.arg("-t").with_query_timeout().run().ok()?;

    // Other errors can be about a directory that its unit creates.
    let is_of_file = |line: &&str| {
        line.contains(" line ") && !line.contains("Deprecated") || line.contains("no hostkeys")
    };
    let reason = output.stderr.lines().rfind(is_of_file).filter(|_| !output.success())?;
    Some(Obstacle::new(
        "sshd",
        reason.trim(),
        "correct its configuration, and test it with sshd -t",
    ))
}
