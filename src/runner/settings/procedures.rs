//! The entries of `ansible.cfg` that do not apply to a run of the built-in procedures. A project has them for its own
//! playbooks.
//!
//! The engine leaves out those that concern single plays and tasks, such as `strategy`, because hooks keep them.

use super::Config;

const LEFT_OUT: [&str; 8] = [
    // They would leave out steps and protections.
    "TAGS_RUN",
    "TAGS_SKIP",
    // They would hide the plan, or replace the output.
    "DISPLAY_OK_HOSTS",
    "DEFAULT_VERBOSITY",
    "DISPLAY_ARGS_TO_STDOUT",
    // A failure would wait for input while a node is out of service.
    "ENABLE_TASK_DEBUGGER",
    // A cluster may have no workers.
    "HOST_PATTERN_MISMATCH",
    // The file would suggest `--limit` where the run needs `resume`.
    "RETRY_FILES_ENABLED",
];

impl Config {
    /// Returns the settings for the built-in procedures. Environment variables still apply.
    #[must_use]
    pub fn for_procedures(mut self) -> Self {
        // The procedures need no cached facts, so a cache that kup-play lacks must not stop them.
        let is_known = self.text("CACHE_PLUGIN").is_some_and(|name| name.ends_with("jsonfile"));
        let names = LEFT_OUT.into_iter().chain((!is_known).then_some("CACHE_PLUGIN"));

        for (section, key) in names.filter_map(Self::entry).flat_map(|entry| entry.ini) {
            if let Some(keys) = self.sections.get_mut(*section) {
                keys.retain(|name, _| name != key);
            }
        }
        self
    }
}
