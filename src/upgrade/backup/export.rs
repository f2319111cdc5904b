//! Module `k8s_export`: saves all objects of a cluster as YAML files on this machine.

use kup_host::paths;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Milestone, Outcome, Part, Repeat,
    cluster,
};
use crate::kubernetes::export;
use kup_host::module_utils::args::Flag;

/// Saves every object that can be listed, except events and metrics.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct K8sExport {
    /// Directory on this machine, which must be empty or contain a previous export. Only the
    /// current user can read its files.
    dest: String,
    /// Include Secrets. Default: true.
    #[serde(default = "Flag::yes")]
    secrets: Flag,
    /// Path of a kubeconfig on this machine, or `group:NAME` for the cluster whose control planes are
    /// in this inventory group. Default: K8S_AUTH_KUBECONFIG, or admin.conf of the first control plane
    /// node.
    kubeconfig: Option<String>,
    /// Context in the kubeconfig. Default: its current context.
    context: Option<String>,
}

impl Action for K8sExport {
    const DECLARATION: Declaration =
        Declaration::new("k8s_export", Repeat::Converges, Locking::None, ClusterEffect::None)
            .with_part(Part::Backup);
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let dest = paths::expand_home(&self.dest);
        let shown = dest.display().to_string();
        if context.check {
            return Ok(Outcome::changed(true).with("dest", shown));
        }
        let api =
            cluster::api(context, self.kubeconfig.as_deref(), self.context.as_deref()).await?;
        let objects = export::export(&api, &dest, self.secrets.0, context.cluster_name()).await?;
        let directory = dest.parent().unwrap_or(&dest).display().to_string();
        let backup = Milestone::Backup { directory, sha256: None, revision: None };
        let outcome = Outcome::changed(true).with_milestones([backup]);
        Ok(outcome.with("dest", shown).with("objects", objects))
    }
}
