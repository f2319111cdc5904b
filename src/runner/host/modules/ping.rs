//! `ping`: tests whether modules can run on the host.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::module_utils::args::Text;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Quirks, Repeat,
};

/// Returns `pong` if the host can run modules.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Ping {
    /// Value to return as `ping`; `crash` makes the module fail. Default: `pong`.
    #[serde(default = "pong")]
    data: Text,
}

fn pong() -> Text {
    Text("pong".to_owned())
}

impl Module for Ping {
    const DECLARATION: Declaration =
        Declaration::new("ping", Repeat::Reads, Locking::None, ClusterEffect::None)
            .with_quirks(Quirks { is_routine: true, ..Quirks::NONE });

    fn run(self, _: &Context) -> Result<Outcome, Failure> {
        if self.data.0 == "crash" {
            return Err(Failure::new("MODULE FAILURE\nSee stdout/stderr for the exact error")
                .with("module_stdout", "")
                .with("module_stderr", "Exception: boom\n")
                .with("exception", "Exception: boom\n")
                .with("rc", 1));
        }
        Ok(Outcome::default().with("ping", self.data.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn ping(arguments: serde_json::Value) -> Result<Outcome, Failure> {
        serde_json::from_value::<Ping>(arguments).expect("arguments").run(&Context::default())
    }

    #[test]
    fn ping_returns_data_or_crashes() {
        assert_eq!(ping(json!({})).expect("response").result["ping"], "pong");
        assert_eq!(ping(json!({"data": "x"})).expect("response").result["ping"], "x");
        assert!(ping(json!({"data": "crash"})).is_err());
    }
}
