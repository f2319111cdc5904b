//! Module `add_host`: adds a host for later plays.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use super::{Action, ClusterEffect, Context, Declaration, Effect, Error, Locking, Outcome, Repeat};
use crate::template::{self, Variable};
use kup_host::module_utils::args::TextList;

/// Adds a host, and optionally groups, to the inventory for the rest of the run. Additional
/// arguments become variables of the host.
#[derive(Debug, Deserialize, JsonSchema)]
pub(super) struct AddHost {
    /// Name or address of the host, optionally with `:port`.
    #[serde(alias = "hostname", alias = "host")]
    name: String,
    /// Groups to add the host to; created if they do not exist. Default: none.
    #[serde(default, alias = "group", alias = "groupname")]
    groups: TextList,
    #[serde(flatten)]
    variables: Map<String, Json>,
}

impl Action for AddHost {
    const DECLARATION: Declaration =
        Declaration::new("add_host", Repeat::InRun, Locking::None, ClusterEffect::None);
    const ONCE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let variables = self
            .variables
            .iter()
            .map(|(name, value)| (name.clone(), Variable::Data(template::from_json(value))))
            .collect();
        let groups = self.groups.0;
        context.effect(Effect::AddHost {
            name: self.name.clone(),
            groups: groups.clone(),
            variables,
        });
        let mut shown = self.variables;
        let (name, port) = match crate::inventory::host_and_port(&self.name) {
            Some((name, port)) => (name, Some(port)),
            None => (self.name, None),
        };
        if let Some(port) = port {
            shown.insert("ansible_ssh_port".to_owned(), json!(port));
        }
        let added = json!({"host_name": name, "groups": groups, "host_vars": shown});
        Ok(Outcome::changed(true).with("add_host", added))
    }
}
