//! Module `set_stats`: sets custom statistics of the run.

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value as Json, json};

use super::{Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat};
use kup_host::module_utils::args::Flag;

/// Sets custom statistics, which can be printed after the recap.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct SetStats {
    /// Statistics by name.
    #[serde(default)]
    data: Json,
    /// Set the statistics for the host instead of the whole run. Default: false.
    #[serde(default, deserialize_with = "yes_or_else_no")]
    #[schemars(with = "bool")]
    per_host: Flag,
    /// Add the values to existing statistics with the same name instead of replacing them. Default:
    /// true.
    #[serde(default = "Flag::yes", deserialize_with = "yes_or_else_no")]
    #[schemars(with = "bool")]
    aggregate: Flag,
}

impl Action for SetStats {
    const DECLARATION: Declaration =
        Declaration::new("set_stats", Repeat::InRun, Locking::None, ClusterEffect::None);

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let data = match self.data {
            Json::Object(data) => {
                let named = data.into_iter();
                named
                    .map(|(name, value)| Ok((context.variable_name(&name)?, value)))
                    .collect::<Result<_, Error>>()?
            }
            Json::Null => Map::new(),
            _ => return Err(Error::failed("The 'data' option needs to be a dictionary/hash")),
        };
        if let Some(name) = data.keys().find(|name| !is_name(name)) {
            return Err(Error::failed(format!(
                "The variable name '{name}' is not valid. Variables must start with a letter or \
                 underscore character, and contain only letters, numbers and underscores."
            )));
        }
        let stats =
            json!({"aggregate": self.aggregate.0, "data": data, "per_host": self.per_host.0});
        Ok(Outcome::default().with("ansible_stats", stats))
    }
}

/// Parses a boolean; invalid values count as false, as in Ansible.
fn yes_or_else_no<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Flag, D::Error> {
    let given = Json::deserialize(deserializer)?;
    Ok(serde_json::from_value(given).unwrap_or_default())
}

fn is_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}
