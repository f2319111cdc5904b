//! Module `recovery_files`: gives a host its files from a backup.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use kup_host::module_utils::args::Flag;
use kup_host::module_utils::{Needs, needs_nothing};
use kup_host::paths;
use kup_node::recovery_host::{ARCHIVE, RecoveryHost};

/// Unpacks the files of a host in a backup. kubeadm's static pods stay stopped until `static_pods` starts them, and a kubelet
/// that has a certificate keeps it.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RecoveryFiles {
    /// The host's archive on this machine.
    src: String,
    /// Directory on the host for the files that are replaced.
    aside: String,
    /// Restore only the package repositories and their keys. Default: false.
    #[serde(default)]
    only_sources: Flag,
}

impl Action for RecoveryFiles {
    const DECLARATION: Declaration = Declaration::new(
        "recovery_files",
        Repeat::Converges,
        Locking::Takes,
        ClusterEffect::Changes,
    )
    .step();
    const NEEDS: Needs<Self> = needs_nothing();

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let restore = RecoveryHost::restore(self.only_sources.0, self.aside.into());
        let archive = (ARCHIVE, paths::expand_home(&self.src));
        context.perform_with_files(&context.host, restore, [archive]).await
    }
}
