//! The kubelet's systemd unit: the command line of its next start, and whether a boot starts it.

use crate::layout::{KUBELET, Root};
use crate::unit_file::UnitFile;
use kup_host::module_utils::process::Process;
use kup_host::module_utils::{Context, Failure};

/// Returns the arguments from the files of the kubelet's unit, or else those of the running kubelet.
pub(super) fn next_arguments(context: &Context, root: Root) -> Vec<String> {
    let command = UnitFile::read(context, KUBELET).and_then(|unit| unit.command(KUBELET, root));
    command.map_or_else(super::arguments, |(_, arguments)| arguments)
}

/// Runs an installation, and enables the unit again if that has disabled it. The kubelet's package applies the host's
/// preset at each upgrade, which can be `disable *`.
pub(crate) fn keeping_enabled<T>(
    context: &Context,
    install: impl FnOnce() -> Result<T, Failure>,
) -> Result<T, Failure> {
    let systemctl =
        |verb: &str| Process::new("systemctl").args([verb, KUBELET]).in_context(context).run().ok();
    let is_enabled =
        || systemctl("is-enabled").is_some_and(|output| output.stdout.trim() == "enabled");
    let was_enabled = is_enabled();

    let result = install();
    if was_enabled && !is_enabled() && !systemctl("enable").is_some_and(|output| output.success()) {
        let failure = Failure::new("cannot enable the kubelet, which its package has disabled");
        return result.and(Err(failure.with_hint("run systemctl enable kubelet")));
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn installation_leaves_the_unit_as_it_was() {
        for before in ["enabled\n", "disabled\n"] {
            let script = "case $1 in is-enabled) cat state;; enable) echo enabled >state;; esac";
            let node = crate::testing::FakeNode::new().with_program("systemctl", script);
            node.write("/state", before);

            let installed = keeping_enabled(node.context(), || {
                node.write("/state", "disabled\n");
                Ok(())
            });

            assert_eq!(
                (installed, fs::read_to_string(node.path("/state")).ok()),
                (Ok(()), Some(before.to_owned()))
            );
        }
    }
}
