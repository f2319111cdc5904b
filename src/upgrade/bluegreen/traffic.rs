//! Module `bluegreen_traffic`: records where the traffic is.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Milestone, Outcome, Repeat,
};
use kup_host::module_utils::Traffic;
use kup_host::module_utils::args::Flag;

/// Records for the summary that your tasks begin to switch the traffic, or have done so.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct BluegreenTraffic {
    /// The moment: `switching` or `switched`.
    state: State,
    /// Group of the cluster that gets the traffic.
    to: String,
    /// Whether that is the old cluster. Default: false.
    #[serde(default)]
    back: Flag,
}

#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    Switching,
    Switched,
}

impl Action for BluegreenTraffic {
    const DECLARATION: Declaration = Declaration::new(
        "bluegreen_traffic",
        Repeat::Converges,
        Locking::None,
        ClusterEffect::Changes,
    )
    .step();

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if context.check {
            return Ok(Outcome::default());
        }
        let traffic = match self.state {
            State::Switching => Traffic::Switching { to: self.to },
            State::Switched => Traffic::Switched { to: self.to, is_back: self.back.0 },
        };
        Ok(Outcome::changed(matches!(self.state, State::Switched))
            .with_milestones([Milestone::Traffic(traffic)]))
    }
}
