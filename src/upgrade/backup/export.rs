//! Module `k8s_export`: saves all objects of a cluster as YAML files on this machine.

use kup_host::paths;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::git;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Milestone, Outcome, Part, Repeat,
};
use crate::kubernetes::export;
use crate::upgrade::cluster::{self, ClusterContext};
use kup_host::module_utils::args::Flag;
use kup_host::module_utils::{SchemaOf, schema_of};

/// Saves every object that can be listed, except events and metrics.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct K8sExport {
    /// Directory on this machine, which must be empty or contain a previous export. Only the
    /// current user can read its files, and git ignores them.
    dest: String,
    /// Include Secrets. Default: true.
    #[serde(default = "Flag::yes")]
    secrets: Flag,
    /// Leave out the custom kinds whose conversion webhook fails, with a warning. Default: false, so that the task fails.
    #[serde(default)]
    skip_unconvertible: Flag,
}

#[derive(Serialize, JsonSchema)]
struct Exported {
    /// Directory of the export.
    dest: String,
    /// Number of objects, except in check mode.
    #[serde(skip_serializing_if = "Option::is_none")]
    objects: Option<usize>,
}

impl Action for K8sExport {
    const DECLARATION: Declaration =
        Declaration::new("k8s_export", Repeat::Converges, Locking::None, ClusterEffect::None)
            .with_part(Part::Backup);
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Exported>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let dest = paths::expand_home(&self.dest);
        let shown = dest.display().to_string();
        if context.check {
            return Ok(Outcome::changed(true).with_output(&Exported { dest: shown, objects: None }));
        }
        let api = cluster::api(context).await?;
        let options = export::Options {
            secrets: self.secrets.0,
            skips_unconvertible: self.skip_unconvertible.0,
            is_in_backup: dest.ends_with("resources")
                && dest.parent().is_some_and(git::is_open_backup),
        };
        let exported = export::export(&api, &dest, options, context.cluster_name()).await?;

        let directory = dest.parent().unwrap_or(&dest).display().to_string();
        let backup = Milestone::Backup { directory, sha256: None, revision: None };
        let outcome =
            Outcome::changed(true).with_milestones([backup]).with_warnings(exported.warnings());
        Ok(outcome.with_output(&Exported { dest: shown, objects: Some(exported.objects) }))
    }
}
