//! Module `unused_emulation`: removes what a soak has left in the cluster's configuration.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::emulation;
use crate::upgrade::cluster;
use crate::upgrade::edits::{edit_plan, emulate};
use kup_host::module_utils::{Needs, needs_nothing};

/// Removes the flags of an emulation from the ConfigMap `kubeadm-config`, unless an API server emulates a version.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UnusedEmulation {}

impl Action for UnusedEmulation {
    const DECLARATION: Declaration = Declaration::new(
        "unused_emulation",
        Repeat::Converges,
        Locking::Takes,
        ClusterEffect::Changes,
    )
    .step();
    const NEEDS: Needs<Self> = needs_nothing();
    const ONCE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let api = cluster::api(context).await?;
        // A rollback has to work without a readable configuration.
        let Ok(maps) = edit_plan::read_maps(&api).await? else { return Ok(Outcome::default()) };
        let mut configuration = maps.configuration.clone();
        emulate(&mut configuration.cluster, None);

        let patches =
            maps.patches(&configuration).map_err(|error| Error::failed(error.to_string()))?;
        if patches.is_empty() || !emulation::of_apiservers(&api).await?.is_empty() {
            return Ok(Outcome::default());
        }
        for (name, patch) in patches.iter().filter(|_| !context.check) {
            api.merge(&edit_plan::path("v1", "configmaps", name)?, patch).await?;
        }
        Ok(Outcome::changed(true))
    }
}
