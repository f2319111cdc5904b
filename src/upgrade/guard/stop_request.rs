//! Module `stop_request`: asks the run that is changing the cluster to stop.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::journal;
use crate::kubernetes::lease::{self, CLUSTER_LOCK};
use crate::upgrade::cluster;

/// Asks the run that holds the cluster lock to stop at its next gate, and returns without waiting for that. Fails if no run holds
/// the lock.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct StopRequest {}

impl Action for StopRequest {
    const DECLARATION: Declaration =
        Declaration::new("stop_request", Repeat::Converges, Locking::None, ClusterEffect::None)
            .step();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let api = cluster::api(context).await?;
        let holder =
            lease::request_stop(&api, &CLUSTER_LOCK, &journal::operator(), context.check).await?;

        let holder = holder
            .ok_or_else(|| Error::failed("cannot stop a run: none is changing the cluster"))?;
        context.message(format!("The run {holder} stops before its next batch."));
        Ok(Outcome::default())
    }
}
