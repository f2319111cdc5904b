//! The arguments of modules that the settings feed.

use std::collections::BTreeMap;

use serde_json::{Map, Value as Json};

use crate::vars::Argument;

/// Returns the templates of the fed arguments, by module.
pub(crate) fn arguments() -> BTreeMap<String, Map<String, Json>> {
    let mut modules = BTreeMap::<String, Map<String, Json>>::new();
    for (name, setting) in super::get().settings() {
        let is_unset = format!("'{name}' in kup_play_defaults");
        let feeds = [
            (&setting.feeds, name.to_owned()),
            (&setting.feeds_when_set, format!("omit if {is_unset} else {name}")),
            (&setting.enables_when_unset, is_unset),
        ];

        for (targets, expression) in feeds {
            for (module, path) in targets.iter().filter_map(|target| target.split_once('.')) {
                let arguments = modules.entry(module.to_owned()).or_default();
                insert(arguments, path, format!("{{{{ {expression} }}}}"));
            }
        }
    }
    modules
}

/// Returns the modules that get the value of the setting.
pub(crate) fn modules(setting: &Argument) -> impl Iterator<Item = &str> {
    let targets = setting.feeds.iter().chain(&setting.feeds_when_set);
    targets.filter_map(|target| Some(target.split_once('.')?.0))
}

/// Returns the settings that feed an argument of a module, or keys within it.
pub(crate) fn settings(module: &str, argument: &str) -> Vec<&'static str> {
    let is_fed = |target: &String| target.split('.').take(2).eq([module, argument]);
    let settings = super::get().settings();
    let feeding = settings
        .filter(|(_, setting)| setting.feeds.iter().chain(&setting.feeds_when_set).any(is_fed));
    feeding.map(|(name, _)| -> &str { name }).collect()
}

/// Sets an argument, or with `ARGUMENT.KEY` a key within one.
fn insert(arguments: &mut Map<String, Json>, path: &str, template: String) {
    match path.split_once('.') {
        Some((argument, key)) => {
            arguments.entry(argument).or_insert_with(|| Map::new().into())[key] = template.into();
        }
        None => drop(arguments.insert(path.to_owned(), template.into())),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn settings_are_found_by_their_argument() {
        assert_eq!(settings("kubectl_drain", "timeout"), ["drain_timeout"]);
        assert_eq!(settings("kube_packages", "repository"), ["kube_version", "kube_repository"]);
    }

    #[test]
    fn settings_feed_values_flags_and_keys() {
        let fed = arguments();

        assert_eq!(fed["kubectl_drain"]["timeout"], "{{ drain_timeout }}");
        assert_eq!(
            fed["kubectl_drain"]["extend_timeout"],
            "{{ 'drain_timeout' in kup_play_defaults }}"
        );
        assert_eq!(
            fed["upgrade_guard"]["health_timeout"],
            "{{ omit if 'ready_timeout' in kup_play_defaults else ready_timeout }}"
        );
        assert_eq!(
            fed["kube_packages"]["repository"],
            json!({"version": "{{ kube_version }}", "address": "{{ kube_repository }}"})
        );
    }
}
