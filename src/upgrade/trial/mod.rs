//! Module `trial`: starts the next version on a copy of the cluster, and finds out what would not work.

pub(super) mod copy;
mod kubeconfig;
mod manifests;

use std::collections::BTreeMap;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::Deserialize;

use self::copy::Copy;
use super::edits::edit_plan;
use super::edits::{Plan, Settings};
use super::precheck::{
    self, Examination, Finding, Ignore, Report, edit_findings, examine, refused,
};
use super::preflight::Preflight;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Remote, Repeat,
};
use crate::kubernetes::Api;
use crate::upgrade::cluster::{self, Roles, control_planes};
use crate::upgrade::inventory::{CONTROL_PLANES, WORKERS};
use kup_host::module_utils::args::{Flag, Text, TextList};
use kup_host::module_utils::programs;
use kup_host::module_utils::{Milestone, Topic};
use kup_host::module_utils::{Protection, Provider, SchemaOf, schema_of};
use kup_host::version::Version;
use kup_node::emulation::Step;
use kup_node::new_kubeadm::Packages;
use kup_node::trial_host::TrialHost;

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
    #[serde(default = "super::path::switch")]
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
    /// Patterns of edits to discard, as `drop` of `keep_edits`. Default: none.
    #[serde(default)]
    drop_edits: TextList,
    /// Directory with kubeadm's patches on the hosts, as in `precheck`.
    patches: Option<Text>,
    /// Step of an upgrade in two steps. Default: `whole`.
    #[serde(default)]
    step: Step,
    /// Also let the kubeadm of the version check each host and its edits, as the upgrade does after the download. Default:
    /// `false`.
    #[serde(default)]
    preflight: Flag,
    /// Names of kubeadm's checks whose errors do not count, as in `kubeadm`. Default: none.
    #[serde(default)]
    ignore_preflight_errors: TextList,
}

/// The findings of a trial, or else a sentence about what it has shown.
pub(crate) struct Tried {
    pub lines: Vec<String>,
}

impl Tried {
    fn new(report: &Report, objects: usize) -> Self {
        let mut lines = precheck::Found::new(report.findings.clone()).lines;
        if lines.is_empty() {
            lines.push(format!(
                "{} starts on a copy of the cluster, and reads all {objects} objects",
                report.target
            ));
        }
        Self { lines }
    }
}

impl Action for Trial {
    const DECLARATION: Declaration =
        Declaration::new("trial", Repeat::Reads, Locking::None, ClusterEffect::None)
            .providing(Protection::Trial, Provider::Always);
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
        let remote = control_planes::choose(context).await?;
        let version = Some(api.server_version().await?);
        let mut planes = cluster::control_plane_names(context);
        if !planes.contains(&remote.host) {
            planes = vec![remote.host.clone()];
        }
        // The second step has to work too, or the cluster could not leave the emulation.
        let steps =
            if self.step == Step::Soak { vec![Step::Finish, Step::Soak] } else { vec![self.step] };
        let mut examination = Examination::default();
        for step in steps {
            let settings = self.settings(step)?;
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
        if self.preflight.0 {
            let mut found = self.check_hosts(context, &api).await?;
            // The trial reports a configuration that kubeadm refuses too.
            found.retain(|finding| !examination.findings.contains(finding));
            examination.findings.extend(found);
        }
        let (hosts, findings) = (vec![remote.host.clone()], examination.findings.clone());
        let report = Report::new(version, target.to_string(), hosts, findings, &ignore);
        let outcome = copy::outcome(
            &report,
            &examination,
            if examination.kinds > 0 { objects.len() } else { 0 },
        )?;

        let skipped =
            report.findings.iter().find(|finding| finding.id == precheck::Id::TrialSkipped);
        let proof = skipped.map_or(Protection::Trial.done(), |finding| {
            Protection::Trial.impossible(&finding.evidence)
        });
        let tried = Tried::new(&report, examination.objects);
        Ok(outcome
            .with_milestones([Milestone::evidence(Topic::Trial, tried.lines.clone())])
            .proving(proof)
            .proving(tried))
    }
}

impl Trial {
    fn settings(&self, step: Step) -> Result<Settings, Error> {
        edit_plan::settings(self.keep_edits, &self.drop_edits, self.patches.as_ref(), step)
    }

    fn packages(&self) -> Packages {
        let (version, programs) = (self.package_version.clone(), self.programs.clone());
        edit_plan::packages(self.version, version, programs, self.folder.clone())
    }

    /// Returns the arguments with which a host gets the programs of the version.
    fn download(&self) -> TrialHost {
        let Packages { version, programs, folder } = self.packages();
        TrialHost {
            version: Some(Text(self.version.to_string())),
            package_version: Some(Text(version)),
            repository: Some(self.repository.clone()),
            programs,
            folder,
            ..TrialHost::default()
        }
    }

    /// Downloads kubeadm on each host without changing its repositories, and lets it check the host and its edits.
    async fn check_hosts(&self, context: &Context, api: &Api) -> Result<Vec<Finding>, Error> {
        context.progress("running the checks of the new kubeadm on each host");
        let ignored = self.ignore_preflight_errors.0.clone();
        let preflight = Preflight { target: self.version, packages: self.packages(), ignored };

        let download = TrialHost { only_kubeadm: true, ..self.download() }.start();
        let Roles { control_planes, workers } =
            Roles::from_groups(context, CONTROL_PLANES, WORKERS);
        let calls = control_planes.into_iter().chain(workers).map(|host| (host, download.clone()));
        let (mut hosts, mut found) = (Vec::new(), Vec::new());
        for (host, answer) in context.call_all(calls.collect()).await {
            match answer {
                Ok(_) => hosts.push(host),
                Err(error) => found.push(preflight.unchecked(&host, &error.message())),
            }
        }

        found.extend(preflight.run(context, api, &hosts).await?.0);
        let (settings, packages) = (self.settings(self.step)?, Some(&preflight.packages));
        let plan =
            edit_plan::create(context, api, &hosts, self.version, settings, packages).await?;
        found.extend(edit_findings(&plan).into_iter().filter(Finding::stops));
        Ok(found)
    }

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
        let arguments =
            TrialHost { configuration: plan.configuration(), patches, ..self.download() };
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
