//! Module `cluster_settings`: the steps of a change of settings that concern the whole cluster.

use std::path::Path;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value as Json;

use super::plan::Plan;
use super::proxy;
use super::settings::{Input, Settings};
use crate::actions::call::on_hosts;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, hinted,
};
use crate::upgrade::edits::edit_plan;
use crate::upgrade::precheck::{Examination, Finding, Id, few, read_all};
use crate::upgrade::repair::{by_line, proving};
use crate::upgrade::trial::copy::Copy;
use kup_host::module_utils::Milestone;
use kup_host::module_utils::args::{Flag, Text, TextList};
use kup_host::module_utils::files::write_private;
use kup_host::module_utils::{Needs, needs_nothing};
use kup_host::private_directory::{self, Own, pattern_for};
use kup_node::edits::Edit;
use kup_node::settings_host::SettingsHost;
use kup_node::trial_host::TrialHost;

/// Exports, plans, tries or stores the settings of the control plane, the kubelets and kube-proxy. `node_settings` applies them.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ClusterSettings {
    /// Action to perform.
    state: State,
    /// File with the settings on this machine: the input of `planned`, or the output of `exported`.
    #[serde(default)]
    file: Text,
    /// Patterns of edits that are undone, for `planned`, as `drop` of `keep_edits`. Default: none.
    #[serde(default)]
    drop: TextList,
    /// Directory with kubeadm's patches on the hosts, for `planned`. Default: none.
    patches: Option<Text>,
    /// Registered result of `planned`, for the later states.
    #[serde(default)]
    plan: Json,
    /// For `tried`: fail if the trial cannot run, instead of warning. Default: false.
    #[serde(default)]
    required: Flag,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    /// Writes the cluster's settings to `file`, or returns them as `text`.
    Exported,
    /// Returns the differences as `lines`, and the work on the play's `nodes`.
    Planned,
    /// Starts the components with the settings, isolated as in `trial`, and fails if one refuses them.
    Tried,
    /// Stores the configuration of kube-proxy, which its pods need first.
    Begun,
    /// Stores the other configurations, and fails if a node lacks them.
    Stored,
}

impl Action for ClusterSettings {
    const DECLARATION: Declaration = Declaration::new(
        "cluster_settings",
        Repeat::Converges,
        Locking::TakesUnless(&["exported", "planned", "tried"]),
        ClusterEffect::Changes,
    )
    .step();
    const NEEDS: Needs<Self> = needs_nothing();
    const ONCE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        match self.state {
            State::Exported => return export(context, &self.file.0).await,
            State::Planned => {
                let file = std::path::absolute(&self.file.0).map(|path| path.display().to_string());
                let input =
                    Input { file: file.unwrap_or_default(), patches: self.patches.map(|it| it.0) };
                return proving(Plan::new(context, input, self.drop.0).await?);
            }
            _ => {}
        }
        let plan = Plan::from_result(&self.plan)?;
        let settings = Settings::read(context, &plan.input).await?;
        settings.check(&plan.digests)?;
        match self.state {
            State::Tried => try_all(context, &plan, &settings, self.required.0).await,
            _ if context.check => Ok(Outcome::changed(settings.new != settings.old)),
            State::Begun => Ok(Outcome::changed(proxy::store(&settings).await?)),
            _ => store(context, &plan, &settings).await,
        }
    }
}

async fn export(context: &Context, file: &str) -> Result<Outcome, Error> {
    let text = Settings::read(context, &Input::default()).await?.old.export();
    let text = text.map_err(|error| Error::failed(error.to_string()))?;
    if file.is_empty() {
        return Ok(Outcome::default().with("text", text));
    }
    if !context.check {
        let directory = Path::new(file).parent().unwrap_or(Path::new("."));
        let pattern =
            pattern_for(&Path::new(file).file_name().unwrap_or_default().to_string_lossy());
        let created = private_directory::create(directory, Own::Files(&[&pattern]));
        created.map_err(|error| {
            Error::failed(format!("cannot create {}: {error}", directory.display()))
        })?;
        write_private(Path::new(file), &mut text.as_bytes())?;
    }
    let saved = Milestone::SettingsSaved { path: file.to_owned() };
    Ok(Outcome::default().with("path", file).with_milestones([saved]))
}

async fn try_all(
    context: &Context,
    plan: &Plan,
    settings: &Settings,
    is_required: bool,
) -> Result<Outcome, Error> {
    let mut changes = plan.changes(context, settings).await?;
    changes.retain(|(_, on_host)| !on_host.changes.is_empty());
    let tried = changes.iter().map(|(host, on_host)| {
        try_host(
            context,
            settings,
            host,
            on_host.changes.iter().map(|change| change.edit.clone()).collect(),
        )
    });
    let mut results = Vec::new();
    for ((host, _), tried) in changes.iter().zip(on_hosts(tried.collect()).await) {
        results.push((host.as_str(), tried?));
    }
    judge(&results, is_required && !context.check)
}

/// The findings of a trial on a host, and the messages of the components that refuse the changes.
type Tried = (Vec<Finding>, Vec<String>);

fn judge(results: &[(&str, Tried)], is_required: bool) -> Result<Outcome, Error> {
    let (mut errors, mut warnings, mut skipped) = (Vec::new(), Vec::new(), Vec::new());
    for (host, (findings, refusals)) in results {
        errors.extend(refusals.iter().map(|text| (*host, text.clone())));
        for finding in findings {
            if finding.stops() { &mut errors } else { &mut warnings }.push((*host, finding.line()));
            if finding.id == Id::TrialSkipped {
                skipped.push((*host, finding.evidence.clone()));
            }
        }
    }
    if !errors.is_empty() {
        return Err(Error::failed(format!(
            "the settings do not work, and nothing was changed:\n{}",
            by_line(errors).join("\n")
        )));
    }
    if is_required && !skipped.is_empty() {
        return Err(Error::Failed(hinted!(
            "cannot try the settings, and nothing was changed:\n{}", by_line(skipped).join("\n");
            hint: "to apply them without a trial, add -e trial=false"
        )));
    }

    let hosts = results.iter().map(|(host, _)| *host);
    let passed = few(hosts.filter(|host| skipped.iter().all(|(other, _)| other != host)));
    let mut outcome = Outcome::default();
    if !passed.is_empty() {
        outcome = outcome.with("msg", format!("The settings have passed the trial on {passed}."));
    }
    if !warnings.is_empty() {
        outcome = outcome.with("warnings", by_line(warnings));
    }
    Ok(outcome)
}

async fn try_host(
    context: &Context,
    settings: &Settings,
    host: &str,
    changes: Vec<Edit>,
) -> Result<Tried, Error> {
    context.progress("starting the components with the settings, on a copy of the cluster");
    let version = settings.old.cluster.fields().kubernetes_version;
    let version = Some(Text(version.trim_start_matches('v').to_owned()));
    let arguments = TrialHost { version, current: true, changes, ..TrialHost::default() };
    let copy = Copy::start(context, context.other_host(host)?, arguments).await?;
    let examined = match copy.is_running() {
        true => async { Ok(read_all(&settings.api, &copy.connect().await?.api).await?) }.await,
        false => Ok(Examination::default()),
    };
    let (examination, refusals) = copy.finish(examined).await?;
    Ok((
        examination.findings,
        refusals
            .iter()
            .map(|it| format!("{} refuses them: {}", it.component, it.message))
            .collect(),
    ))
}

async fn store(context: &Context, plan: &Plan, settings: &Settings) -> Result<Outcome, Error> {
    let changes = plan.changes(context, settings).await?;
    let left: Vec<_> = changes
        .iter()
        .filter(|(_, on_host)| !on_host.changes.is_empty())
        .map(|(host, _)| host)
        .collect();
    if !left.is_empty() {
        return Err(Error::Failed(hinted!(
            "cannot store the settings: they are not on {}", few(left);
            hint: "start kup-play reconfigure again"
        )));
    }
    let [_, new] = settings.configurations();
    let patches = settings.maps.patches(&new).map_err(|error| Error::failed(error.to_string()))?;
    for (name, patch) in &patches {
        settings.api.merge(&edit_plan::path("v1", "configmaps", name)?, patch).await?;
    }
    proxy::complete(settings).await?;
    let completed = plan.nodes.keys().map(|host| context.perform(host, SettingsHost::complete()));
    on_hosts(completed.collect()).await.into_iter().try_for_each(|done| done.map(drop))?;
    Ok(Outcome::changed(!patches.is_empty()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trial_that_cannot_run_fails_only_when_required() {
        let skipped = Finding::warning(Id::TrialSkipped, "cp2", "too little memory");
        let results = [("cp1", Tried::default()), ("cp2", (vec![skipped], Vec::new()))];

        let message = judge(&results, true).err().map(Error::message).expect("an error");
        assert!(
            message.contains("cp2:\n  too little memory") && message.contains("trial=false"),
            "{message}"
        );

        let result = judge(&results, false).expect("an outcome").result;
        assert_eq!(result["msg"], "The settings have passed the trial on cp1.");
        assert!(result["warnings"].to_string().contains("too little memory"));
    }
}
