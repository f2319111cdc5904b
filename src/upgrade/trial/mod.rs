//! Module `trial`: starts the next version on a copy of the cluster, and finds out what would not work.

pub(super) mod copy;
mod kubeconfig;
mod manifests;

use std::collections::BTreeMap;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value as Json;

use self::copy::Copy;
use super::edits::Plan;
use super::edits::edit_plan;
use super::precheck::{Examination, Ignore, Report, edit_findings, examine, refused};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Remote, Repeat, cluster,
};
use crate::kubernetes::{Api, ApiPath};
use kup_host::module_utils::args::HostPath;
use kup_host::module_utils::args::{Flag, Text, TextList};
use kup_host::module_utils::programs;
use kup_host::module_utils::{SchemaOf, schema_of};
use kup_host::node::emulation::Step;
use kup_host::node::trial_host::TrialHost;
use kup_host::version::Version;

/// Starts etcd and the API server of the next version on a copy of the cluster, isolated on the first control plane,
/// and fails if a component refuses its settings, an object cannot be read, or a manifest is refused. The cluster is
/// only read.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Trial {
    /// Kubernetes version to try, with or without a leading `v`.
    #[serde(alias = "kube_version", alias = "to")]
    version: Version,
    /// Version of the packages, exact or with `*` as a wildcard. Default: any package of the version.
    package_version: Option<Text>,
    /// Package repository, as `address` of `kube_repository`. Default: `switch`.
    #[serde(default = "switch")]
    repository: Text,
    /// Source of the programs on hosts without packages of Kubernetes, as in `kube_packages`.
    programs: Option<programs::Source>,
    /// Directory with the host's saved states, as in `kube_packages`.
    folder: Option<String>,
    /// Findings to ignore: an id, or `ID:OBJECT`. Default: none.
    #[serde(default)]
    ignore: TextList,
    /// Files, directories and Helm charts on this machine whose objects are applied to the copy. Default: none.
    #[serde(default)]
    manifests: TextList,
    /// Keep the copy running until the run is interrupted, and print a kubeconfig for it. Default: `false`.
    #[serde(default)]
    keep: Flag,
    /// The upgrade runs the module `keep_edits`. Default: false.
    #[serde(default)]
    keep_edits: Flag,
    /// Patterns of edits that are given up, as `drop` of `keep_edits`. Default: none.
    #[serde(default)]
    drop_edits: TextList,
    /// Directory with kubeadm's patches on the hosts, as in `precheck`.
    patches: Option<Text>,
    /// Step of an upgrade in two steps. Default: `whole`.
    #[serde(default)]
    step: Step,
}

fn switch() -> Text {
    Text("switch".to_owned())
}

impl Action for Trial {
    const DECLARATION: Declaration =
        Declaration::new("trial", Repeat::Reads, Locking::None, ClusterEffect::None);
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Report>, schema_of::<copy::Extent>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let target = self.version;
        let ignore = Ignore::from_names(&self.ignore.0).map_err(Error::failed)?;
        // Mistakes in files are found before anything starts.
        let paths: Vec<_> = self.manifests.0.iter().map(PathBuf::from).collect();
        let objects = manifests::read(&paths, target).await?;
        if context.check {
            return Ok(copy::skipped_in_check_mode());
        }
        let api = cluster::api(context).await?;
        let remote = cluster::control_plane_of(context, context.access.kubeconfig.as_deref())?;
        let version = api.get(&ApiPath::fixed("/version")).await?;
        let version = version.get("gitVersion").and_then(Json::as_str).map(str::to_owned);
        let mut planes = cluster::control_plane_names(context);
        if !planes.contains(&remote.host) {
            planes = vec![remote.host.clone()];
        }
        // The second step has to work too, or the cluster could not leave the emulation.
        let steps =
            if self.step == Step::Soak { vec![Step::Finish, Step::Soak] } else { vec![self.step] };
        let mut examination = Examination::default();
        for step in steps {
            let settings = edit_plan::settings(
                self.keep_edits,
                &self.drop_edits,
                self.patches.as_ref(),
                step,
            )?;
            let earlier = examination.findings;
            examination =
                match edit_plan::create(context, &api, &planes, target, settings, None).await? {
                    Ok(plan) => self.try_version(context, &api, &remote, &plan, &objects).await?,
                    missing => {
                        Examination { findings: edit_findings(&missing), ..Examination::default() }
                    }
                };
            examination.findings.extend(earlier);
        }
        let (hosts, findings) = (vec![remote.host.clone()], examination.findings.clone());
        let report = Report::new(version, target.to_string(), hosts, findings, &ignore);
        copy::outcome(&report, &examination, if examination.kinds > 0 { objects.len() } else { 0 })
    }
}

impl Trial {
    async fn try_version(
        &self,
        context: &Context,
        api: &Api,
        remote: &Remote,
        plan: &Plan,
        objects: &[manifests::Manifest],
    ) -> Result<Examination, Error> {
        context.progress(format!("starting {} on a copy of the cluster", plan.target));
        let host = plan.hosts.get(&remote.host);
        let keeping = host.map(|host| host.keeping.clone()).unwrap_or_default();
        let patches: BTreeMap<_, _> =
            keeping.patches_of_user.into_iter().chain(keeping.patches).collect();
        let package = self.package_version.as_ref().map(|version| version.0.clone());
        let arguments = TrialHost {
            version: Some(Text(plan.target.to_string())),
            package_version: Some(Text(package.unwrap_or_else(|| format!("{}-*", plan.target)))),
            repository: Some(self.repository.clone()),
            programs: self.programs.clone(),
            folder: self.folder.as_ref().map(|folder| HostPath(folder.into())),
            configuration: plan.configuration(),
            patches,
            ..TrialHost::default()
        };
        let copy = Copy::start(context, remote.clone(), arguments).await?;
        let keeps = self.keep.0 && plan.settings.step == self.step;
        let examined = match copy.is_running() {
            true => examine_copy(context, api, &copy, objects, keeps).await,
            false => Ok(Examination::default()),
        };
        let (mut examination, refusals) = copy.finish(examined).await?;
        let (configuration, edits) =
            (&plan.maps.configuration.cluster, host.map_or(&[][..], |host| &host.edits));
        examination.findings.extend(refusals.iter().map(|refusal| {
            refused(&remote.host, refusal, configuration, edits, &context.repeated_options())
        }));
        Ok(examination)
    }
}

/// Examines the new API server, and applies the user's manifests to the copy.
async fn examine_copy(
    context: &Context,
    current: &Api,
    copy: &Copy<'_>,
    objects: &[manifests::Manifest],
    keeps: bool,
) -> Result<Examination, Error> {
    let new = copy.connect().await?;
    context.progress("reading all objects with the new API server");
    let mut examination = examine(current, &new.api).await?;
    if !objects.is_empty() {
        context.progress("applying the manifests to the copy");
        examination.findings.extend(manifests::apply(&new.api, objects).await?);
    }
    if keeps {
        kubeconfig::wait(context, &new.kubeconfig, &new.address).await?;
    }
    Ok(examination)
}
