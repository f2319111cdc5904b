//! Module `rollback_trial`: starts the previous version with today's data and settings.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value as Json;

use super::case::Case;
use super::host_plan::HostPlan;
use super::losses;
use super::plan::Plan;
use crate::actions::call::on_hosts;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::upgrade::cluster;
use crate::upgrade::precheck::{Examination, Finding, Id, Ignore, Report, read_all};
use crate::upgrade::trial::copy::{self, Copy};
use kup_host::module_utils::args::HostPath;
use kup_host::module_utils::args::{Flag, Text, TextList};
use kup_host::module_utils::programs;
use kup_node::host_state::{Checked, HostState};
use kup_node::image_pull::ImagePull;
use kup_node::trial_host::Refusal;
use kup_node::trial_host::TrialHost;

/// Starts the previous programs on hosts whose settings were changed since the upgrade, isolated as in `trial`, and fails
/// if they refuse them. The cluster is only read.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RollbackTrial {
    /// Registered result of `rollback_plan`.
    plan: Json,
    /// Also let the previous API server read a copy of the cluster, and find everything else that would stop the rollback or
    /// be lost. Missing images are pulled. Default: false.
    #[serde(default)]
    complete: Flag,
    /// Package repository, as `address` of `kube_repository`. Default: `switch`.
    repository: Option<Text>,
    /// Source of the programs on hosts without packages of Kubernetes, as in `kube_packages`.
    programs: Option<programs::Source>,
    /// Directory with the host's saved states, as in `kube_packages`.
    folder: Option<String>,
    /// Findings to ignore: an id, or `ID:OBJECT`. Default: none.
    #[serde(default)]
    ignore: TextList,
}

impl Action for RollbackTrial {
    const DECLARATION: Declaration =
        Declaration::new("rollback_trial", Repeat::Reads, Locking::None, ClusterEffect::None)
            .step();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let ignore = Ignore::from_names(&self.ignore.0).map_err(Error::failed)?;
        let plan = Plan::deserialize(&self.plan).map_err(|error| {
            Error::failed(format!("invalid plan: expected the result of rollback_plan: {error}"))
        })?;
        if context.check {
            return Ok(copy::skipped_in_check_mode());
        }
        let mut examination = Examination::default();
        let planes = cluster::control_plane_names(context);
        let has_pods =
            |name: &&String| plan.hosts.get(*name).is_some_and(|back| !back.pods.is_empty());
        let reader = planes.iter().find(has_pods).filter(|_| self.complete.0);
        let hosts = plan
            .hosts
            .iter()
            .map(|(name, back)| self.try_host(context, &plan, (name, back), reader == Some(name)));
        for tried in on_hosts(hosts.collect()).await {
            let mut tried = tried?;
            tried.findings.append(&mut examination.findings);
            examination = if tried.kinds > 0 {
                tried
            } else {
                Examination { findings: tried.findings, ..examination }
            };
        }
        if self.complete.0 {
            examination.findings.extend(of_plan(&plan));
        }
        // A plan with problems has no hosts.
        let hosts = match plan.hosts.is_empty() {
            true => cluster::hosts_in(context, "ansible_play_hosts_all"),
            false => plan.hosts.keys().cloned().collect(),
        };
        let report = Report::new(
            plan.current.clone(),
            plan.version.clone(),
            hosts,
            examination.findings.clone(),
            &ignore,
        );
        copy::outcome(&report, &examination, 0)
    }
}

impl RollbackTrial {
    /// `reads` is set for the host whose API server reads all objects.
    async fn try_host(
        &self,
        context: &Context,
        plan: &Plan,
        (name, back): (&String, &HostPlan),
        reads: bool,
    ) -> Result<Examination, Error> {
        let mut previous = back.tried.clone();
        previous.extend(reads.then(|| HostPlan::with_parts(&back.restore, &["manifests"])));
        let mut examination = Examination::default();
        if !previous.is_empty() {
            context.progress(format!("starting {} on {name}", plan.version));
            let package = back.packages.get("kubelet").cloned();
            let package = package.unwrap_or_else(|| format!("{}-*", plan.kubelet_version));
            let keeps = self.repository.as_ref().is_some_and(|repository| repository.0 == "keep");
            let arguments = TrialHost {
                version: Some(Text(plan.kubelet_version.clone())),
                package_version: Some(Text(package)),
                package_names: back
                    .package_groups
                    .first()
                    .and_then(|group| group.package_names.clone()),
                repository: Some(Text(if keeps { "keep" } else { "switch" }.to_owned())),
                programs: self.programs.clone(),
                folder: self.folder.as_ref().map(|folder| HostPath(folder.into())),
                previous,
                ..TrialHost::default()
            };
            let copy = Copy::start(context, context.other_host(name)?, arguments).await?;
            let examined = match copy.is_running() && reads {
                true => examine(context, &copy, &plan.version).await,
                false => Ok(Examination::default()),
            };
            let refusals;
            (examination, refusals) = copy.finish(examined).await?;
            examination.findings.extend(refusals.iter().map(|refusal| refused(name, refusal)));
        }
        if self.complete.0 && back.restores && plan.case != Case::Nothing {
            examination.findings.extend(missing_packages(context, name, back).await?);
            examination.findings.extend(missing_images(context, name, back, plan).await?);
        }
        Ok(examination)
    }
}

async fn examine(context: &Context, copy: &Copy<'_>, version: &str) -> Result<Examination, Error> {
    let (current, previous) = (cluster::api(context).await?, copy.connect().await?.api);
    context.progress("reading all objects with the previous API server");
    let mut examination = read_all(&current, &previous).await?;
    examination.findings.extend(losses::compare(&current, &previous, version).await?);
    Ok(examination)
}

fn refused(host: &str, refusal: &Refusal) -> Finding {
    let Refusal { component, message, .. } = refusal;
    Finding::error(Id::ComponentRefuses, format!("{host}:{component}"), message).fix(
        "undo this change of the settings first, or discard all changes since the upgrade: rollback_keep_changes: false",
    )
}

/// Returns the findings that the plan has.
fn of_plan(plan: &Plan) -> Vec<Finding> {
    let problems =
        plan.problems.iter().map(|problem| Finding::error(Id::RollbackRefused, "cluster", problem));
    let conflicts = plan.conflicts.iter().map(|conflict| {
        Finding::warning(
            Id::RollbackConflict,
            "cluster",
            format!("the upgrade and somebody else have changed {conflict}"),
        )
        .fix("choose with --prefer previous or --prefer current when you roll back")
    });
    let of_case = match plan.case {
        Case::C => Some(Finding::error(
            Id::RollbackRestoresEtcd,
            "cluster",
            [&plan.reasons[..], &plan.notes].concat().join("; "),
        )),
        Case::Nothing if plan.problems.is_empty() => {
            Some(Finding::info(Id::NothingToDo, "cluster", plan.reasons.join("; ")))
        }
        _ => None,
    };
    problems.chain(conflicts).chain(of_case).collect()
}

async fn missing_packages(
    context: &Context,
    host: &str,
    back: &HostPlan,
) -> Result<Option<Finding>, Error> {
    if back.changes.is_empty() || back.joined {
        return Ok(None);
    }
    let Checked { missing, reason, .. } =
        context.call(host, HostState::check(&back.kubelet_state)).await?;

    let reason = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
    let evidence = format!("neither a repository nor the cache has {}{reason}", missing.join(", "));
    let finding = Finding::error(Id::RollbackPackageMissing, host, evidence)
        .fix("add the packages to the repository again, or copy them to the cache of the package manager");
    Ok((!missing.is_empty()).then_some(finding))
}

async fn missing_images(
    context: &Context,
    host: &str,
    back: &HostPlan,
    plan: &Plan,
) -> Result<Vec<Finding>, Error> {
    let images = [&back.images[..], &plan.addon_images].concat();
    let pulled = context.call(host, ImagePull::call(images)).await?;

    let refused = pulled.refused.iter().map(|(image, reason)| {
        let evidence = format!("{image} is gone, and cannot be pulled: {reason}");
        Finding::error(Id::ImageNotPullable, host, evidence)
            .error_if(!pulled.kubelet_may_pull)
            .fix("add the image to the registry again, or import it on the host")
    });
    Ok(refused.collect())
}
