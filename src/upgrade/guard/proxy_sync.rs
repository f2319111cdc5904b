//! Module `proxy_sync`: holds a rollout back until the nodes have reconnected to the API.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::upgrade::cluster::{self, proxy_sync};

/// After an outage of the API, [waits until the nodes follow a new endpoint](guard.md#after-an-outage-of-the-api). Fails for a node
/// that does not within three minutes; in a rollback or a repair, that is a warning. In check mode, does nothing.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProxySync {}

impl Action for ProxySync {
    const DECLARATION: Declaration =
        Declaration::new("proxy_sync", Repeat::Reads, Locking::None, ClusterEffect::None).step();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let api = cluster::api(context).await?;
        Box::pin(proxy_sync::ProxySync::new(context, &api).wait(false)).await?;
        Ok(Outcome::default())
    }
}
