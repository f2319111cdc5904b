//! Module `fail`: fails with a message.

use schemars::JsonSchema;
use serde::Deserialize;

use super::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Outcome, Repeat,
};

/// Fails with a message.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Fail {
    /// Message that explains the failure. Default: `Failed as requested from task`.
    #[serde(default = "default_message")]
    msg: serde_json::Value,
}

fn default_message() -> serde_json::Value {
    "Failed as requested from task".into()
}

impl Action for Fail {
    const DECLARATION: Declaration =
        Declaration::new("fail", Repeat::InRun, Locking::None, ClusterEffect::None);

    async fn run(self, _: &Context) -> Result<Outcome, Error> {
        let text = match &self.msg {
            serde_json::Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        Err(Failure::new(text).with("msg", self.msg).into())
    }
}
