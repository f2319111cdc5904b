//! Module `keep_edits`: prepares the cluster and its hosts so that kubeadm writes their edits again.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use super::edits::Plan;
use super::edits::edit_plan;
use super::precheck::{self, FINDINGS_WIDTH, Found, Ignore, Report};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Outcome, Repeat,
};
use crate::events::EXPLANATION;
use crate::kubernetes::Api;
use crate::upgrade::cluster;
use kup_host::module_utils::args::{Flag, Text, TextList};
use kup_host::module_utils::programs::Source;
use kup_host::module_utils::{Milestone, Topic};
use kup_host::module_utils::{Needs, Protection, Provider, Quirks, SchemaOf, schema_of};
use kup_host::version::Version;
use kup_node::edits_host::EditsHost;
use kup_node::emulation::Step;

/// Keeps manual edits in what an upgrade writes anew on the hosts of the play. Edits of all nodes go into the cluster's
/// configuration, the others into patches on the hosts. Add-ons that are absent, switched off or managed by something else
/// are disabled for kubeadm, and a `step` adds or removes the flags for an emulation. Nothing restarts. The module `kubeadm` then uses the patches, and checks the edits.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct KeepEdits {
    /// Kubernetes version to upgrade to, with or without a leading `v`.
    version: Version,
    /// Keep the edits. Otherwise only the user's patches are used. Default: `true`.
    keep: Option<Flag>,
    /// Patterns of edits to discard, such as `kube-apiserver:--v` or `kubelet:*`. Default: none.
    #[serde(default)]
    drop: TextList,
    /// Directory with kubeadm's patches on the hosts. Default: `/etc/kubernetes/patches`.
    patches: Option<Text>,
    /// Findings to ignore: an id, or `ID:OBJECT`. Default: none.
    #[serde(default)]
    ignore: TextList,
    /// Version of the packages, exact or with `*` as a wildcard. Default: any package of the version.
    package_version: Option<Text>,
    /// Source of the programs on hosts without packages of Kubernetes, as in `kube_packages`.
    programs: Option<Source>,
    /// Directory with the host's saved states, as in `kube_packages`.
    folder: Option<String>,
    /// Step of an upgrade in two steps. Default: `whole`.
    #[serde(default)]
    step: Step,
}

impl Action for KeepEdits {
    const DECLARATION: Declaration =
        Declaration::new("keep_edits", Repeat::Converges, Locking::Takes, ClusterEffect::Changes)
            .with_quirks(Quirks { is_routine: true, ..Quirks::NONE })
            .step()
            .providing(Protection::Edits, Provider::Always);
    const NEEDS: Needs<Self> = Some(|_, situation| situation.backup());
    const ONCE: bool = true;
    const NAMES_CLUSTER: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Found>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let target = self.version;
        let ignore = Ignore::from_names(&self.ignore.0).map_err(Error::failed)?;
        let keep = self.keep.unwrap_or(Flag(true));
        let settings = edit_plan::settings(keep, &self.drop, self.patches.as_ref(), self.step)?;
        let api = cluster::api(context).await?;
        let hosts = cluster::hosts_in(context, "ansible_play_hosts");
        let packages =
            edit_plan::packages(target, self.package_version, self.programs, self.folder);
        // In check mode, the target's kubeadm is not downloaded.
        let packages = Some(&packages).filter(|_| !context.check);

        let plan = edit_plan::create(context, &api, &hosts, target, settings, packages).await?;
        let report =
            Report::new(None, target.to_string(), hosts, precheck::edit_findings(&plan), &ignore);
        if report.errors > 0 {
            let what = "cannot keep the edits of the cluster";
            let failure = Failure::new(format!("{what}: {}", report.counts()));
            let explanation = format!("{what}\n{}", report.stopping(FINDINGS_WIDTH));
            return Err(failure
                .with("findings", json!(report.findings))
                .with(EXPLANATION, explanation)
                .into());
        }
        let changed = match &plan {
            Ok(plan) => store(context, &api, plan).await?,
            Err(_) => false,
        };
        let proof = if keep.0 {
            Protection::Edits.done()
        } else {
            Protection::Edits.waived("keep_edits is false")
        };
        let found = Found::new(report.findings);
        Ok(Outcome::changed(changed)
            .with_output(&found)
            .with_milestones([Milestone::evidence(Topic::Edits, found.lines)])
            .proving(proof))
    }
}

/// Stores the patches before the configuration: its time of change tells edits from pending changes.
async fn store(context: &Context, api: &Api, plan: &Plan) -> Result<bool, Error> {
    let hosts = plan.hosts.iter().filter(|(_, host)| !host.survey.kubeadm.is_empty());
    let questions = hosts.map(|(name, host)| {
        let patches = host.keeping.patches.clone();
        (name.clone(), EditsHost::store(plan.question(Vec::new()), plan.wanted(host), patches))
    });
    let mut failures = BTreeMap::new();
    let changed = edit_plan::ask(context, questions.collect(), &mut failures).await;
    if let Some((host, reason)) = failures.pop_first() {
        return Err(Error::failed(format!("cannot keep the edits of {host}: {reason}")));
    }
    let patches = plan
        .maps
        .patches(&plan.configuration())
        .map_err(|error| Error::failed(error.to_string()))?;
    for (name, patch) in patches.iter().filter(|_| !context.check) {
        api.merge(&edit_plan::path("v1", "configmaps", name)?, patch).await.map_err(|error| {
            Error::failed(format!("cannot add the edits to the ConfigMap {name}: {error}"))
        })?;
    }
    Ok(!patches.is_empty() || changed.into_values().any(|changed| changed))
}
