//! Module `upgrade_part`: ends a part of an upgrade.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Milestone, Outcome, Repeat,
};
use crate::kubernetes::parts;
use crate::upgrade::cluster::{self, ClusterContext};
use kup_host::module_utils::args::{Flag, TextList};
use kup_host::module_utils::{Needs, needs_nothing};
use kup_host::version::Version;

/// Records in the cluster that an upgrade has left hosts for a later run, which then keeps its version. Without such hosts,
/// deletes the record.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UpgradePart {
    /// Version of the upgrade.
    version: Version,
    /// Hosts that still lack it. Default: none.
    #[serde(default)]
    left: TextList,
    /// Nodes that the run has left out, and that are not Ready. Default: none.
    #[serde(default)]
    absent: TextList,
    /// Whether the run has upgraded anything. Otherwise it only reports these hosts. Default: true.
    #[serde(default = "Flag::yes")]
    upgraded: Flag,
}

impl Action for UpgradePart {
    const DECLARATION: Declaration =
        Declaration::new("upgrade_part", Repeat::Converges, Locking::Takes, ClusterEffect::Changes)
            .step();
    const NEEDS: Needs<Self> = needs_nothing();
    const ONCE: bool = true;
    const NAMES_CLUSTER: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let (api, hosts) = (cluster::api(context).await?, self.left.0);
        if hosts.is_empty() {
            if !context.check && parts::begun(&api).await?.is_some() {
                parts::forget(&api).await?;
            }
            return Ok(Outcome::default());
        }

        if self.upgraded.0 && !context.check {
            parts::record(&api, self.version).await?;
        }
        let mut absent: Vec<_> = context.node_names().await.hosts(&self.absent.0);
        absent.retain(|host| hosts.contains(host));
        Ok(Outcome::changed(self.upgraded.0).with_milestones([Milestone::Left { hosts, absent }]))
    }
}
