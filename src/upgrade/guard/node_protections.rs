//! Module `node_protections`: the steps on a node depend on its gate and its drain, whatever modules they use.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Needs, Outcome, Repeat,
};
use kup_host::module_utils::Protection;

/// Fails if the gate or the drain of the host's node is [due and not done](guard.md#protections).
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NodeProtections {}

impl Action for NodeProtections {
    const DECLARATION: Declaration =
        Declaration::new("node_protections", Repeat::Reads, Locking::None, ClusterEffect::None)
            .step();
    const NEEDS: Needs<Self> = Some(|_, situation| {
        let gate = situation.has_gate.then_some(Protection::Gate);
        gate.into_iter().chain(situation.has_drain.then_some(Protection::Drain)).collect()
    });

    /// The supervisor checks the needs before a task runs.
    async fn run(self, _: &Context) -> Result<Outcome, Error> {
        Ok(Outcome::default())
    }
}
