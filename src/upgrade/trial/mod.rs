//! Module `trial`: starts the next version on a copy of the cluster, and finds out what would not work.

mod kubeconfig;
mod manifests;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use super::edits::Plan;
use super::edits::edit_plan;
use super::precheck::{
    Examination, FINDINGS_WIDTH, Finding, Id, Ignore, Report, edit_findings, examine, refused,
};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Outcome, Remote, Repeat,
    cluster,
};
use crate::events::EXPLANATION;
use crate::kubernetes::{Api, ApiPath, Source, connect};
use kup_host::module_utils::args::{Flag, Text, TextList};
use kup_host::module_utils::programs;
use kup_host::node::trial_host::{Refusal, Started, Usage};
use kup_host::version::Version;

/// Time for the copy to answer. It does not come back if it was killed.
const PATIENCE: Duration = Duration::from_secs(60);

/// Starts etcd and the API server of the next version on a copy of the cluster, isolated on the first control plane,
/// and fails if a component refuses its settings, an object cannot be read, or a manifest is refused. The cluster is
/// only read.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Trial {
    /// Kubernetes version to try, with or without a leading `v`.
    #[serde(alias = "kube_version", alias = "to")]
    version: Text,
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
    /// Path of a kubeconfig on this machine, or `group:NAME` for the cluster whose control planes are in this
    /// inventory group. Default: K8S_AUTH_KUBECONFIG, or admin.conf of the first control plane node.
    kubeconfig: Option<String>,
    /// Context in the kubeconfig. Default: its current context.
    context: Option<String>,
}

fn switch() -> Text {
    Text("switch".to_owned())
}

impl Action for Trial {
    const DECLARATION: Declaration =
        Declaration::new("trial", Repeat::Reads, Locking::None, ClusterEffect::None);
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let target = Version::parse(&self.version.0).ok_or_else(|| {
            Error::failed(format!(
                "invalid version '{}': expected a version such as 1.34.9",
                self.version.0
            ))
        })?;
        let ignore = Ignore::from_names(&self.ignore.0).map_err(Error::failed)?;
        // Mistakes in files are found before anything starts.
        let paths: Vec<_> = self.manifests.0.iter().map(PathBuf::from).collect();
        let objects = manifests::read(&paths, target).await?;
        if context.check {
            let msg = "the trial downloads images, which check mode does not";
            return Ok(Outcome::default().with("skipped", true).with("msg", msg));
        }
        let api =
            cluster::api(context, self.kubeconfig.as_deref(), self.context.as_deref()).await?;
        let remote = cluster::control_plane_of(context, self.kubeconfig.as_deref())?;
        let version = api.get(&ApiPath::fixed("/version")).await?;
        let version = version.get("gitVersion").and_then(Json::as_str).map(str::to_owned);
        let settings =
            edit_plan::settings(self.keep_edits, &self.drop_edits, self.patches.as_ref())?;
        let mut planes = cluster::control_plane_names(context);
        if !planes.contains(&remote.host) {
            planes = vec![remote.host.clone()];
        }
        let examination =
            match edit_plan::create(context, &api, &planes, target, settings, &Json::Null).await? {
                Ok(plan) => self.try_version(context, &api, &remote, &plan, &objects).await?,
                missing => {
                    Examination { findings: edit_findings(&missing), ..Examination::default() }
                }
            };
        let (hosts, findings) = (vec![remote.host.clone()], examination.findings.clone());
        let report = Report::new(version, target.to_string(), hosts, findings, &ignore);
        outcome(&report, &examination, if examination.kinds > 0 { objects.len() } else { 0 })
    }
}

/// Calls the host's part of the trial.
async fn call(context: &Context, remote: &Remote, arguments: Json) -> Result<Outcome, Error> {
    let Json::Object(arguments) = arguments else { return Err(Error::failed("no arguments")) };
    Ok(remote.call(context.request("trial_host", arguments), Vec::new()).await??)
}

/// Ends the trial, and returns the memory that it has used.
async fn stop(context: &Context, remote: &Remote) -> Result<Option<Usage>, Error> {
    let mut result = call(context, remote, json!({"state": "stopped"})).await?.result;
    Ok(result.shift_remove("memory").and_then(|usage| serde_json::from_value(usage).ok()))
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
        let skipped = |reason: String| Finding::warning(Id::TrialSkipped, &remote.host, reason);
        context.progress(format!("starting {} on a copy of the cluster", plan.target));
        let started = self.start(context, remote, plan, false).await?;
        let mut examination = Examination::default();
        if let Some(port) = started.port {
            let examined = self.examine(context, api, remote, port, objects).await;
            let memory = stop(context, remote).await?;
            match (memory.and_then(|memory| memory.problem()), examined) {
                (Some(reason), _) => examination.findings.push(skipped(reason)),
                (None, Ok(examined)) => examination = examined,
                (None, Err(Error::Failed(failure))) => {
                    examination
                        .findings
                        .push(skipped(format!("cannot read the copy: {}", failure.msg)));
                }
                (None, Err(error)) => return Err(error),
            }
            examination.memory = memory;
        }
        examination.findings.extend(started.skipped.map(skipped));
        let mut current = Started::default();
        if !started.refusals.iter().all(Refusal::is_certain) {
            context.progress("starting the current version in the same way");
            current = self.start(context, remote, plan, true).await?;
            stop(context, remote).await?;
        }
        let host = plan.hosts.get(&remote.host);
        let edits = host.map(|host| host.edits.as_slice()).unwrap_or_default();
        for refusal in &started.refusals {
            let Refusal { component, message, .. } = refusal;
            // The API server is not started without etcd.
            let is_same = |own: &Refusal| own.component == *component || own.component == "etcd";
            let fails_too = current.skipped.is_some() || current.refusals.iter().any(is_same);
            examination.findings.push(match fails_too && !refusal.is_certain() {
                true => skipped(format!(
                    "{component} does not start in a trial, not even the current version: {message}"
                )),
                false => refused(&remote.host, refusal, &plan.maps.configuration.cluster, edits),
            });
        }
        Ok(examination)
    }

    /// Starts the target version, or the current one.
    async fn start(
        &self,
        context: &Context,
        remote: &Remote,
        plan: &Plan,
        is_current: bool,
    ) -> Result<Started, Error> {
        let target = plan.target;
        let keeping =
            plan.hosts.get(&remote.host).map(|host| host.keeping.clone()).unwrap_or_default();
        let patches: BTreeMap<_, _> =
            keeping.patches_of_user.into_iter().chain(keeping.patches).collect();
        let package = self.package_version.as_ref().map(|version| version.0.clone());
        let mut arguments = json!({
            "state": "started",
            "version": target.to_string(),
            "package_version": package.unwrap_or_else(|| format!("{target}-*")),
            "repository": self.repository.0,
            "configuration": plan.configuration(),
            "patches": patches,
            "current": is_current,
        });
        if let Some(programs) = &self.programs {
            arguments["programs"] = json!(programs);
        }
        if let Some(folder) = &self.folder {
            arguments["folder"] = json!(folder);
        }
        let outcome = match call(context, remote, arguments).await {
            // An upgrade does not depend on the trial.
            Err(Error::Failed(failure)) => {
                return Ok(Started { skipped: Some(failure.msg), ..Started::default() });
            }
            outcome => outcome?,
        };
        serde_json::from_value(Json::Object(outcome.result)).map_err(|error| {
            Error::failed(format!("cannot parse the response of the host: {error}"))
        })
    }

    /// Examines the new API server, and applies the user's manifests to the copy.
    async fn examine(
        &self,
        context: &Context,
        current: &Api,
        remote: &Remote,
        port: u16,
        objects: &[manifests::Manifest],
    ) -> Result<Examination, Error> {
        let address = remote.pool.forward(&remote.endpoint, "127.0.0.1", port).await?;
        let kubeconfig = cluster::admin_conf(remote).await?;
        let source = Source::Tunnel { kubeconfig: kubeconfig.clone(), address: address.clone() };
        let new = connect(&source).await?.with_patience(PATIENCE);
        context.progress("reading all objects with the new API server");
        let mut examination = examine(current, &new).await?;
        if !objects.is_empty() {
            context.progress("applying the manifests to the copy");
            examination.findings.extend(manifests::apply(&new, objects).await?);
        }
        if self.keep.0 {
            kubeconfig::wait(context, &kubeconfig, &address).await?;
        }
        Ok(examination)
    }
}

/// Builds the outcome; findings that prevent the upgrade fail the task.
fn outcome(report: &Report, examination: &Examination, manifests: usize) -> Result<Outcome, Error> {
    let result = serde_json::to_value(report).map_err(|error| Error::failed(error.to_string()))?;
    let Json::Object(mut result) = result else {
        return Err(Error::failed("the report is not a mapping"));
    };
    let summary: Map<String, Json> = [
        ("kinds".to_owned(), json!(examination.kinds)),
        ("objects".to_owned(), json!(examination.objects)),
        ("manifests".to_owned(), json!(manifests)),
        ("memory".to_owned(), json!(examination.memory)),
    ]
    .into_iter()
    .collect();
    result.extend(summary);
    let lines: Vec<_> = report.findings.iter().map(Finding::line).collect();
    if report.errors == 0 {
        let outcome = Outcome { result, ..Outcome::default() };
        return Ok(outcome.with("msg", report.counts()).with("lines", lines));
    }
    let what = format!("version {} does not work with this cluster", report.target);
    let explanation = format!("{what}\n{}", report.stopping(FINDINGS_WIDTH));
    let msg = format!("{what}: {}", report.counts());
    Err(Failure { msg, result, ..Failure::default() }.with(EXPLANATION, explanation).into())
}
