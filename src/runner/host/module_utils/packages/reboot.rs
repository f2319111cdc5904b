//! Whether the host has to be rebooted to use what is installed.

use std::path::Path;
use std::time::Duration;

use super::of_host;
use crate::module_utils::{Context, Failure, commands, kernels};

/// Created by packages of Ubuntu, by some of Debian, and by updates of other distributions.
const REBOOT_REQUIRED: &str = "/var/run/reboot-required";
/// Time limit of needrestart, which reads the memory maps of all processes.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Returns whether the host has to be rebooted to use all installed packages.
pub fn is_reboot_required(context: &Context) -> Result<bool, Failure> {
    if Path::new(REBOOT_REQUIRED).exists()
        || kernels::pending(Path::new(kernels::BOOT), kernels::boot_time()).is_some()
        || has_outdated_services(context)
    {
        return Ok(true);
    }
    of_host(context).map_or(Ok(false), |manager| manager.is_reboot_required(context))
}

/// Returns whether needrestart finds services that use replaced libraries. Installations do not let it restart them.
fn has_outdated_services(context: &Context) -> bool {
    let listed = commands::command(context, "needrestart")
        .and_then(|command| command.args(["-b", "-l", "-r", "l"]).timeout(TIMEOUT).run());
    listed
        .is_ok_and(|output| output.stdout.lines().any(|line| line.starts_with("NEEDRESTART-SVC:")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module_utils::testing::FakeHost;

    #[test]
    fn services_count_but_not_sessions() {
        let finds = |line: &str| {
            has_outdated_services(
                &FakeHost::new().program("needrestart", &format!("echo {line}")).context,
            )
        };

        assert!(finds("NEEDRESTART-SVC: ssh.service"));
        assert!(!finds("NEEDRESTART-SESS: root"));
    }
}
