//! Hooks that record when they run.

use super::test::Test;

const MOMENTS: [&str; 6] = [
    "before_upgrade",
    "before_node",
    "before_uncordon",
    "after_node",
    "after_upgrade",
    "on_failure",
];
const RECORD: &str = "- shell: echo {{ moment }} {{ inventory_hostname }} >> {{ hooks_dir }}/log
  delegate_to: localhost
  become: false
";

impl Test {
    /// Writes all hooks to the directory `hooks`.
    pub(crate) fn with_hooks(&self) -> Self {
        MOMENTS.iter().fold(self.clone(), |test, moment| test.hook(moment, ""))
    }

    /// Writes a hook that runs these tasks after it has recorded its moment.
    pub(crate) fn hook(&self, moment: &str, tasks: &str) -> Self {
        self.file(&format!("hooks/{moment}.yml"), format!("{RECORD}{tasks}"))
    }

    /// Adds the option that names the directory of the hooks.
    pub(crate) fn using_hooks(&self) -> Self {
        self.arg("-e").arg(format!("hooks_dir={}", self.path("hooks").display()))
    }

    /// Returns the moments and hosts of the hooks that have run since the last call, separated by commas.
    pub(crate) fn take_hooks(&self) -> String {
        let log = self.read("hooks/log");
        self.file("hooks/log", "");
        log.lines().collect::<Vec<_>>().join(", ")
    }
}

/// Returns what [`Test::take_hooks`] has for these nodes, which were out of service one after the other.
pub(crate) fn of_nodes(nodes: &[&str]) -> String {
    let hooks = nodes
        .iter()
        .map(|node| format!("before_node {node}, before_uncordon {node}, after_node {node}"));
    hooks.collect::<Vec<_>>().join(", ")
}
