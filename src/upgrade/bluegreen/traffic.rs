//! Module `bluegreen_traffic`: records where the traffic is.

use schemars::JsonSchema;
use serde::Deserialize;

use super::api_within_patience;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Milestone, Outcome, Repeat,
};
use crate::kubernetes::restore::traffic;
use crate::upgrade::cluster::ClusterContext;
use kup_host::module_utils::Traffic;
use kup_host::module_utils::args::{Flag, Text};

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

        let warning = self.record(context).await?;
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
    /// Records the switch in the cluster, or returns a warning. The new cluster counts as live from before the switch until the
    /// switch back is complete.
    async fn record(&self, context: &Context) -> Result<Option<String>, Error> {
        // The playbooks pass `back` only after the switch.
        let old = context.setting::<Text>("bluegreen_from")?;
        let is_back = self.back.0 || old.is_some_and(|old| old.0 == self.to);
        if !matches!((self.state, is_back), (State::Switching, false) | (State::Switched, true)) {
            return Ok(None);
        }

        let recorded = async {
            Ok::<_, Error>(traffic::record(&api_within_patience(context, &self.to).await?).await?)
        };
        let Err(error) = recorded.await else { return Ok(None) };
        let message =
            format!("cannot record that {} gets the traffic: {}", self.to, error.message());

        // Neither a switch back nor a run that starts at the switch depends on an API.
        match !is_back && context.clusters().run().has_switch_plan {
            true => Err(Error::failed(message)),
            false => Ok(Some(format!("{message}\nhint: repeat this switch when it answers"))),
        }
    }
}
