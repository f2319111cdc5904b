//! The settings and the moments of hooks that playbooks use, according to their parsed tasks.

use std::collections::BTreeSet;

use super::variables::Variables;
use crate::engine::UsedSettings;
use crate::upgrade::declarations::{self, feeds};

/// Modules and keywords that only predict or describe what other steps do.
const PREDICTING: [&str; 6] =
    ["debug", "drain_plan", "host_work", "name", "precheck", "upgrade_plan"];
/// Parts of `kup`, each with the setting that it is computed from.
const THROUGH_STATE: [(&str, &str); 2] =
    [("kup.hook", "hooks_dir"), ("kup.node.tasks_file", "node_tasks")];

#[derive(Debug, Default)]
pub(crate) struct Usage {
    all: BTreeSet<String>,
    /// The names that a step obeys.
    applied: BTreeSet<String>,
}

impl Usage {
    pub(super) fn new<'a>(files: impl IntoIterator<Item = &'a Variables>) -> Self {
        let mut usage = Self::default();
        let mut modules = BTreeSet::new();
        for file in files {
            modules.extend(file.keywords.iter().map(String::as_str));
            file.names.iter().for_each(|name| usage.add(name, ""));
            for reference in &file.references {
                let of_state =
                    THROUGH_STATE.iter().find(|(part, _)| reference.path.starts_with(part));
                usage.add(of_state.map_or(reference.name(), |(_, name)| name), &reference.keyword);
            }
        }

        for (name, setting) in declarations::get().settings() {
            for module in feeds::modules(setting).filter(|module| modules.contains(module)) {
                usage.add(name, module);
            }
        }
        usage
    }

    fn add(&mut self, name: &str, keyword: &str) {
        self.all.insert(name.to_owned());
        if !PREDICTING.contains(&keyword) {
            self.applied.insert(name.to_owned());
        }
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.all.contains(name)
    }

    pub(super) fn settings(&self) -> UsedSettings {
        declarations::names().filter(|name| self.contains(name)).collect()
    }

    /// Returns whether these playbooks do less with a setting or a moment than the original ones.
    pub(super) fn lacks(&self, name: &str, original: &Self) -> bool {
        match original.applied.contains(name) {
            true => !self.applied.contains(name),
            false => original.contains(name) && !self.contains(name),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::source::load_str;
    use crate::template::{Settings, Templar};

    fn usage(tasks: &str) -> Usage {
        let document = load_str(tasks, Path::new("test.yml")).expect("valid YAML");
        Usage::new([&Variables::from_document(&document, &Templar::new(Settings::default()))])
    }

    #[test]
    fn setting_that_is_only_predicted_or_mentioned_is_lacking() {
        let original = usage("- precheck:\n- pause: {seconds: '{{ soak_seconds }}'}");

        for tasks in [
            "- precheck:",
            "- ping:  # soak_seconds",
            "- {name: soak_seconds, ping: }",
            "- debug: {msg: 'waiting for {{ soak_seconds }}'}",
            "- fail: {msg: 'set soak_seconds on {{ inventory_hostname }}'}",
        ] {
            assert!(usage(tasks).lacks("soak_seconds", &original), "{tasks}");
        }
    }

    #[test]
    fn setting_is_used_however_a_step_reads_it() {
        let original = usage("- pause: {seconds: '{{ soak_seconds }}'}");

        for tasks in [
            "- command: sleep {{ soak_seconds }}",
            "- {ping: , when: soak_seconds > 0}",
            "- command: sleep {{ hostvars[inventory_hostname].soak_seconds }}",
            "- command: sleep {{ lookup('vars', 'soak_seconds') }}",
            "- {import_tasks: wait.yml, vars: {time: '{{ soak_seconds }}'}}",
        ] {
            assert!(!usage(tasks).lacks("soak_seconds", &original), "{tasks}");
        }
    }
}
