//! Module `lock_cluster`: locks the cluster before the first change of a playbook.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use kup_host::module_utils::args::Flag;
use kup_host::module_utils::{Needs, needs_nothing};

/// Locks the cluster until the end of the run, so that no other run changes it. Modules that change a
/// cluster or its hosts do that themselves; this one locks it earlier, such as before a playbook's own
/// commands. If another run holds the lock, the run ends with exit code 4.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct LockCluster {
    /// This run has brought the API back. Connect to it anew, and take over its Lease, which can be that of a run from before a
    /// restored snapshot. Default: false.
    #[serde(default)]
    restored: Flag,
}

impl Action for LockCluster {
    const DECLARATION: Declaration =
        Declaration::new("lock_cluster", Repeat::Converges, Locking::Takes, ClusterEffect::Changes);
    const NEEDS: Needs<Self> = needs_nothing();
    const ONCE: bool = true;
    const NAMES_CLUSTER: bool = true;

    /// The engine locks the cluster before each task that needs it.
    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if self.restored.0 && !context.check {
            super::lock::enter_restored(context).await?;
        }
        Ok(Outcome::default())
    }
}
