//! The settings that change more than the version of Kubernetes, for the plan.

use indexmap::IndexSet;
use serde_json::{Map, Value as Json, json};

use super::{Settings, UserSetting, sources};
use crate::engine::UsedSettings;
use crate::upgrade::declarations;
use crate::upgrade::precheck::Changes;

impl Settings<'_> {
    /// Tells the precheck about the changes.
    pub(super) fn announce_changes(&self, used: &UsedSettings) {
        let mut lines = IndexSet::new();
        let mut containerd = None;
        for user_setting in self.user_settings(used) {
            let (name, source) = (user_setting.name, sources::place(&user_setting.value));
            if name == "containerd_version" {
                containerd.get_or_insert(source);
            } else if let Some(effect) =
                self.other_value(&user_setting).and_then(|value| effect(name, &value))
            {
                lines.insert(format!("Because of {name} ({source}): {effect}."));
            }
        }

        let changes = Changes { lines: lines.into_iter().collect(), containerd };
        self.prepared
            .manager
            .impose(&Map::from_iter([(Changes::VARIABLE.to_owned(), json!(changes))]));
    }

    /// Returns the value of a setting, unless it is the default.
    fn other_value(&self, UserSetting { name, host, value }: &UserSetting) -> Option<Json> {
        let setting = declarations::get().setting(name)?;
        let value = self.rendered(value, host).unwrap_or_else(|| (**value).clone());
        let value = setting.convert(name, &value).ok()?.unwrap_or(value).to_json();
        (value != setting.default).then_some(value)
    }
}

/// Returns what a value other than the default changes.
fn effect(name: &str, value: &Json) -> Option<&'static str> {
    let forces = |own: &Json| own.get("policy").is_some_and(|policy| policy == "force");
    Some(match name {
        "drain_budget_policies" if !value.as_object()?.values().any(forces) => return None,
        "drain_budget_policy" if value != "force" => return None,
        "drain_budget_policies" | "drain_budget_policy" => {
            "pods that a budget protects may be deleted"
        }
        "drain_force" => "pods without a controller are deleted, and do not come back",
        "drain_grace_period" => "pods get this grace period instead of their own",
        "drop_edits" => "the manual edits that it matches are discarded",
        "keep_edits" => "manual edits are discarded",
        "kube_repository" if value != "keep" => "the hosts get another package repository",
        "node_tasks" => "your tasks run on each drained node",
        "update_hosts" => "the hosts get their updates, and may be rebooted",
        _ => return None,
    })
}
