//! Module `node_settings`: applies planned settings to a node, or restores the previous ones.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value as Json;

use super::plan::Plan;
use super::proxy;
use super::settings::Settings;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::upgrade::cluster;
use kup_host::module_utils::Milestone;
use kup_host::module_utils::args::{Flag, Number};
use kup_host::module_utils::{Needs, needs_nothing};
use kup_node::settings_host::SettingsHost;

/// Gives one part of this node the settings of a plan, and waits until it runs with them. The kubelet is not restarted.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NodeSettings {
    /// `applied`, or `restored` for the previous settings.
    state: State,
    /// Part of the node.
    part: Part,
    /// Registered result of `cluster_settings`.
    plan: Json,
    /// Seconds to wait for each component. Default: `120`.
    timeout: Option<Number>,
    /// Take [the shortcuts](guard.md#shorter-outages-of-the-api) that shorten an outage of the API server. Default: `true`.
    #[serde(default = "Flag::yes")]
    shorten_outages: Flag,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    Applied,
    Restored,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Part {
    /// The manifests, the API server's certificate and the kubelet's configuration. Restoring them needs no API.
    Files,
    /// The pod of kube-proxy.
    Proxy,
}

impl Action for NodeSettings {
    const DECLARATION: Declaration = Declaration::new(
        "node_settings",
        Repeat::Converges,
        Locking::Takes,
        ClusterEffect::Changes,
    )
    .step();
    const NEEDS: Needs<Self> = needs_nothing();

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let plan = Plan::from_result(&self.plan)?;
        if context.check {
            return Ok(Outcome::changed(true));
        }
        let timeout = self.timeout.map_or(120, |it| it.0.try_into().unwrap_or(0));
        let restored = (self.state == State::Restored).then_some(Milestone::SettingsRestored);
        if self.part == Part::Proxy {
            let api = cluster::api(context).await?;
            if self.state == State::Restored {
                proxy::restore(&api).await?;
            }
            proxy::restart(context, &api, Duration::from_secs(timeout)).await?;
            return Ok(Outcome::changed(true).with_milestones(restored));
        }

        let call = if self.state == State::Applied {
            let settings = Settings::read(context, &plan.input).await?;
            settings.check(&plan.digests)?;
            let places =
                plan.nodes.get(&context.host).map(|node| node.places.clone()).unwrap_or_default();
            SettingsHost::change(
                settings.request(&places),
                plan.id.clone(),
                timeout,
                self.shorten_outages.0,
            )
        } else {
            SettingsHost::restore(plan.id.clone(), timeout, self.shorten_outages.0)
        };
        let outcome = context.perform(&context.host, call).await?;
        Ok(outcome.with_milestones(restored))
    }
}
