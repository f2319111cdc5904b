//! Selectors for objects that a task changes, or from which it picks one.

use schemars::JsonSchema;
use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::{Value as Json, json};

use kup_host::module_utils::args::TextList;

/// Label selectors, field selectors or name patterns, as a list or a comma-separated string.
///
/// In Kubernetes, an empty selector selects every object. Here it is an error, because it usually
/// comes from a variable that is empty by mistake. Without the argument, or with an empty list,
/// there is no selection.
#[derive(Clone, Debug, Default, PartialEq, JsonSchema)]
pub(crate) struct Selectors(Vec<String>);

impl Selectors {
    pub(crate) fn all(&self) -> &[String] {
        &self.0
    }

    /// Joins the selectors; returns None if there are none.
    pub(crate) fn joined(&self) -> Option<String> {
        (!self.0.is_empty()).then(|| self.0.join(","))
    }
}

impl<'de> Deserialize<'de> for Selectors {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = Json::deserialize(deserializer)?;
        let is_given = !value.is_null() && value != json!([]);
        let TextList(all) = serde_json::from_value(value).map_err(D::Error::custom)?;
        if is_given && (all.is_empty() || all.iter().any(|one| one.trim().is_empty())) {
            return Err(D::Error::custom(
                "an empty selector selects every object; omit the argument if that is intended",
            ));
        }
        Ok(Self(all))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selector_is_refused_when_empty() {
        let read = |value: Json| serde_json::from_value::<Selectors>(value).ok();
        for empty in [json!(""), json!(" "), json!(","), json!([""]), json!(["app=a", " "])] {
            assert_eq!(read(empty.clone()), None, "{empty}");
        }
        for none in [json!(null), json!([])] {
            assert_eq!(read(none).expect("no selectors").joined(), None);
        }
        let both = read(json!("app=a, tier in (x, y)")).expect("selectors");
        assert_eq!(both.joined().as_deref(), Some("app=a,tier in (x,y)"));
    }
}
