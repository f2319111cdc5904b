//! Module `k8s_taint`: manages the taints of a node.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::{Done, Target, merge_result};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Library, Locking, Outcome, Repeat,
};
use crate::upgrade::cluster;
use kup_host::module_utils::args::{Flag, Text};

/// Adds taints to a node or removes them. `result` has the API's own names (`apiVersion`), also after a removal and
/// with `--check`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct K8sTaint {
    /// Whether the taints are added or removed. Default: `present`.
    #[serde(default)]
    state: State,
    /// Name of the node.
    name: String,
    /// Taints to add or remove.
    taints: Vec<Taint>,
    /// When a taint is added, remove all taints that are not listed. Default: false.
    #[serde(default)]
    replace: Flag,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    Present,
    Absent,
}

#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Taint {
    /// Key of the taint.
    key: String,
    /// Value of the taint. Default: none.
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<Text>,
    /// Effect of the taint; required for the state present. For the state absent, the default is
    /// any effect.
    #[serde(skip_serializing_if = "Option::is_none")]
    effect: Option<Effect>,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
enum Effect {
    NoSchedule,
    NoExecute,
    PreferNoSchedule,
}

impl Action for K8sTaint {
    const DECLARATION: Declaration =
        Declaration::new("k8s_taint", Repeat::Converges, Locking::None, ClusterEffect::Changes)
            .connecting_with(Library::Python);
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if self.state == State::Present
            && let Some(taint) = self.taints.iter().find(|taint| taint.effect.is_none())
        {
            let msg =
                format!("cannot add taint {}: effect is required for the state present", taint.key);
            return Err(Error::failed(msg));
        }
        let api = cluster::api(context).await?;
        let target = Target::find(&api, "v1", "Node", None, &self.name).await?;
        let Some(node) = api.get_opt(&target.path).await? else {
            return Err(Error::failed(format!("Node '{}' has not been found.", self.name)));
        };
        let existing = node.pointer("/spec/taints").and_then(Json::as_array);
        let result = match self.wanted(existing.map_or(&[], Vec::as_slice)) {
            Some(taints) if context.check => {
                let mut tainted = node.clone();
                tainted["spec"]["taints"] = json!(taints);
                tainted
            }
            Some(taints) => {
                let patch = json!({"spec": {"taints": taints}});
                api.patch(&target.path, "merge", &patch, false).await?
            }
            None => node.clone(),
        };
        let done = Done::new("", Some(&node), result);
        let mut outcome = Outcome::default();
        if context.diff && done.changed {
            outcome = outcome.with_diff(target.diff(Some(&node), &done.result));
        }
        Ok(merge_result(outcome, done.into_result()))
    }
}

impl K8sTaint {
    /// Returns the new taints of the node, or None if no change is necessary.
    fn wanted(&self, existing: &[Json]) -> Option<Vec<Json>> {
        let others = existing.iter().filter(|taint| !self.taints.iter().any(|own| own.is(taint)));
        let others = others.cloned();
        if self.state == State::Absent {
            let left: Vec<_> = others.collect();
            return (left.len() < existing.len()).then_some(left);
        }
        let own = || self.taints.iter().map(|taint| json!(taint));
        let is_new = self.taints.iter().any(|own| !existing.iter().any(|taint| own.is(taint)));
        let has_value = |own: &Taint| {
            let value = own.value.as_ref().map(|value| value.0.as_str());
            let same = |taint: &&Json| own.is(taint);
            existing.iter().filter(same).all(|taint| {
                taint.get("value").and_then(Json::as_str).unwrap_or_default()
                    == value.unwrap_or_default()
            })
        };
        if is_new && self.replace.0 {
            return Some(own().collect());
        }
        let is_there = !is_new && self.taints.iter().all(has_value);
        (!is_there).then(|| others.chain(own()).collect())
    }
}

impl Taint {
    /// Returns true if the other taint has the same key and effect.
    fn is(&self, other: &Json) -> bool {
        other.get("key").and_then(Json::as_str) == Some(&self.key)
            && self.effect.is_none_or(|effect| other.get("effect") == Some(&json!(effect)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wanted(state: &str, taints: Json, replace: bool, existing: &[Json]) -> Option<Vec<Json>> {
        let arguments = json!({"name": "w1", "state": state, "taints": taints, "replace": replace});
        serde_json::from_value::<K8sTaint>(arguments).expect("arguments").wanted(existing)
    }

    fn taint(key: &str, value: &str, effect: &str) -> Json {
        json!({"key": key, "value": value, "effect": effect})
    }

    #[test]
    fn taint_is_added_only_once() {
        let (a, b) = (taint("a", "1", "NoSchedule"), taint("b", "1", "NoExecute"));
        let added = wanted("present", json!([b]), false, std::slice::from_ref(&a));
        assert_eq!(added, Some(vec![a.clone(), b.clone()]));
        assert_eq!(wanted("present", json!([b]), false, &[a.clone(), b.clone()]), None);
        let replaced = wanted("present", json!([b]), true, &[a]);
        assert_eq!(replaced, Some(vec![b]));
    }

    #[test]
    fn taint_value_is_replaced() {
        let (old, new) = (taint("a", "1", "NoSchedule"), taint("a", "2", "NoSchedule"));
        assert_eq!(wanted("present", json!([new]), false, &[old]), Some(vec![new]));
    }

    #[test]
    fn taints_with_any_effect_are_removed_when_only_key_is_given() {
        let (a, b) = (taint("a", "1", "NoSchedule"), taint("a", "", "NoExecute"));
        let all = [a.clone(), b.clone(), taint("c", "", "NoExecute")];
        let left = wanted("absent", json!([{"key": "a"}]), false, &all);
        assert_eq!(left, Some(vec![taint("c", "", "NoExecute")]));
        let one =
            wanted("absent", json!([{"key": "a", "effect": "NoExecute"}]), false, &[a.clone(), b]);
        assert_eq!(one, Some(vec![a]));
        assert_eq!(wanted("absent", json!([{"key": "x"}]), false, &all), None);
    }
}
