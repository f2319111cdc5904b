//! Label selectors.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::Value as Json;

use kup_host::module_utils::args::Text;
use kup_host::module_utils::glob;

/// Labels that an object has to have. A value can be `*`, or have alternatives: `a|b`.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct Labels(#[serde(deserialize_with = "values")] BTreeMap<String, Text>);

/// Reads the values of labels. YAML makes booleans and numbers of some.
fn values<'de, D: Deserializer<'de>>(from: D) -> Result<BTreeMap<String, Text>, D::Error> {
    let label = |(key, value): (String, Json)| match value {
        Json::String(text) => Ok((key, Text(text))),
        Json::Bool(_) | Json::Number(_) => Ok((key, Text(value.to_string()))),
        _ => Err(D::Error::custom(format!("expected a string for the label {key}, not {value}"))),
    };
    BTreeMap::deserialize(from)?.into_iter().map(label).collect()
}

impl Labels {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn matches(&self, labels: &Json) -> bool {
        self.0.iter().all(|(key, Text(wanted))| {
            let value = labels.get(key).and_then(Json::as_str);
            value.is_some_and(|value| wanted.split('|').any(|one| glob::matches(one, value)))
        })
    }

    /// Returns a selector for the API. It has no patterns, so it can select more objects.
    pub fn selector(&self) -> String {
        let term = |(key, Text(wanted)): (&String, &Text)| match wanted.contains('*') {
            true => key.clone(),
            false => format!("{key} in ({})", wanted.replace('|', ",")),
        };
        self.0.iter().map(term).collect::<Vec<_>>().join(",")
    }
}

/// Matches labels against a label selector (matchLabels and matchExpressions), or against a term of a node affinity.
/// Null selects nothing.
pub fn matches(selector: &Json, labels: &Json) -> bool {
    let Some(selector) = selector.as_object() else {
        return false;
    };
    let label = |key: &str| labels.get(key).and_then(Json::as_str);
    let equal = selector.get("matchLabels").and_then(Json::as_object).into_iter().flatten();
    let mut equal = equal.map(|(key, value)| label(key) == value.as_str());
    let expressions = selector.get("matchExpressions").and_then(Json::as_array);
    equal.all(|holds| holds)
        && expressions.into_iter().flatten().all(|expression| {
            let text = |key: &str| expression.get(key).and_then(Json::as_str).unwrap_or_default();
            let values = || {
                let values = expression.get("values").and_then(Json::as_array);
                values.into_iter().flatten().filter_map(Json::as_str)
            };
            let found = label(text("key"));
            let compare = |holds: fn(i64, i64) -> bool| {
                let (found, limit) = (found?.parse().ok()?, values().next()?.parse().ok()?);
                Some(holds(found, limit))
            };
            match text("operator") {
                "In" => values().any(|value| found == Some(value)),
                "NotIn" => !values().any(|value| found == Some(value)),
                "Exists" => found.is_some(),
                "DoesNotExist" => found.is_none(),
                "Gt" => compare(|found, limit| found > limit).unwrap_or(false),
                "Lt" => compare(|found, limit| found < limit).unwrap_or(false),
                _ => false,
            }
        })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn selector_matches_like_kubernetes() {
        let labels = json!({"app": "web", "tier": "front", "disks": "4"});
        assert!(matches(&json!({"matchLabels": {"app": "web"}}), &labels));
        assert!(!matches(&json!({"matchLabels": {"app": "db"}}), &labels));
        assert!(matches(&json!({}), &labels), "an empty selector selects everything");
        assert!(!matches(&Json::Null, &labels), "a missing selector selects nothing");
        let by = |key: &str, operator: &str, values: &[&str]| {
            let expression = json!({"key": key, "operator": operator, "values": values});
            matches(&json!({"matchExpressions": [expression]}), &labels)
        };
        assert!(by("app", "NotIn", &["db"]) && by("zone", "NotIn", &["a"]));
        assert!(!by("zone", "Exists", &[]) && by("zone", "DoesNotExist", &[]));
        assert!(
            by("disks", "Gt", &["3"]) && !by("disks", "Lt", &["4"]) && !by("zone", "Gt", &["3"])
        );
    }
}
