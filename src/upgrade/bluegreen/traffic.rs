//! Module `bluegreen_traffic`: records where the traffic is.

use schemars::JsonSchema;
use serde::Deserialize;

use super::api_within_patience;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Milestone, Outcome, Repeat,
};
use crate::kubernetes::restore::traffic;
use crate::upgrade::cluster::api_of_group;
use kup_host::module_utils::Traffic;
use kup_host::module_utils::args::Flag;

/// Records that your tasks begin to switch the traffic, or have done so: for the summary, and in the cluster that gets it.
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

        // The new cluster counts as live from before the switch until the switch back is complete.
        let mut warning = None;
        match (self.state, self.is_back(context)) {
            (State::Switching, false) => {
                traffic::record(&api_of_group(context, &self.to).await?).await?
            }
            (State::Switched, true) => {
                warning = self.record_switch_back(context).await.err().map(|error| {
                    format!(
                        "cannot record the switch in {}: {}\nhint: switch back again when it answers",
                        self.to,
                        error.message()
                    )
                });
            }
            _ => {}
        }

        let traffic = match self.state {
            State::Switching => Traffic::Switching { to: self.to },
            State::Switched => Traffic::Switched { to: self.to, is_back: self.back.0 },
        };
        Ok(Outcome::changed(matches!(self.state, State::Switched))
            .with_warnings(Vec::from_iter(warning))
            .with_milestones([Milestone::Traffic(traffic)]))
    }
}

impl BluegreenTraffic {
    /// The playbooks pass `back` only after the switch.
    fn is_back(&self, context: &Context) -> bool {
        let old = context.templar.evaluate("bluegreen_from", None, &context.scope);
        self.back.0 || old.is_ok_and(|group| group.as_str() == Some(&self.to))
    }

    async fn record_switch_back(&self, context: &Context) -> Result<(), Error> {
        Ok(traffic::record(&api_within_patience(context, &self.to).await?).await?)
    }
}
