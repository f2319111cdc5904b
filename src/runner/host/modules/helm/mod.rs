//! `helm`: installs, upgrades and removes releases with the program `helm`.

mod client;
mod repository;
mod rollback;

use std::fs;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use crate::module_utils::args::{Flag, HostPath, Number, Text, TextList};
use crate::module_utils::k8s::Library;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Diff, Failure, Group, Locking, Module, Outcome, Repeat,
};
use crate::yaml;
use client::{ANY, Client, INSTALLED};
pub(super) use repository::HelmRepository;
pub(super) use rollback::HelmRollback;

/// Installs, upgrades or removes a release. Needs `helm` on the host, but neither Python nor PyYAML. Supports Helm 3
/// and 4. Without a kubeconfig, it takes admin.conf on a control plane node.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Helm {
    /// Name of the release.
    #[serde(alias = "name")]
    release_name: Text,
    /// Namespace of the release.
    #[serde(alias = "namespace")]
    release_namespace: Text,
    /// Desired state. Default: `present`.
    #[serde(default, alias = "state")]
    release_state: State,
    /// Chart: a name in a repository, a path on the host, or a URL. Required for the state present.
    chart_ref: Option<Text>,
    /// URL of the repository that has the chart.
    chart_repo_url: Option<Text>,
    /// Version of the chart. Default: the latest.
    chart_version: Option<Text>,
    /// Values for the chart.
    #[serde(default, alias = "values")]
    release_values: Map<String, Json>,
    /// Files with values on the host; `release_values` take precedence.
    #[serde(default)]
    values_files: TextList,
    /// Single values, each with `value` (`phase=prod`) and `value_type` (`raw`, `string`, `json` or `file`).
    #[serde(default)]
    set_values: Vec<SetValue>,
    /// Keep the values of the installed release that are not given. Default: helm's own.
    reuse_values: Option<Flag>,
    /// Start from the chart's values. Default: true.
    #[serde(default = "Flag::yes")]
    reset_values: Flag,
    /// Start from the chart's values, then apply those of the installed release. Default: false.
    #[serde(default)]
    reset_then_reuse_values: Flag,
    /// Update the lists of all repositories first. Default: false.
    #[serde(default)]
    update_repo_cache: Flag,
    /// Update the chart's dependencies first. Default: false.
    #[serde(default, alias = "dep_up")]
    dependency_update: Flag,
    /// Create the namespace. Default: false.
    #[serde(default)]
    create_namespace: Flag,
    /// Wait until everything is ready, or deleted. Default: false.
    #[serde(default)]
    wait: Flag,
    /// Maximum time to wait, such as `5m0s`. Default: five minutes.
    #[serde(alias = "wait_timeout")]
    timeout: Option<Text>,
    /// Undo the operation if it fails. Default: false.
    #[serde(default)]
    atomic: Flag,
    /// Replace objects that cannot be changed, and upgrade even without a change. Default: false.
    #[serde(default)]
    force: Flag,
    /// Reuse the name of a deleted release. Default: false.
    #[serde(default)]
    replace: Flag,
    /// Do not run hooks. Default: false.
    #[serde(default)]
    disable_hook: Flag,
    /// Do not install custom resource definitions. Default: false.
    #[serde(default)]
    skip_crds: Flag,
    /// Do not check the values against the chart's schema. Default: false.
    #[serde(default)]
    skip_schema_validation: Flag,
    /// Adopt objects that exist without a release. Default: false.
    #[serde(default)]
    take_ownership: Flag,
    /// Do not verify the certificate of the chart's server. Default: false.
    #[serde(default, alias = "skip_tls_certs_check")]
    insecure_skip_tls_verify: Flag,
    /// Download the chart without TLS. Default: false.
    #[serde(default)]
    plain_http: Flag,
    /// Use server-side apply, with Helm 4: `auto`, `true` or `false`. Default: helm's own.
    server_side: Option<Text>,
    /// Take over the fields of other managers, with Helm 4. Default: false.
    #[serde(default)]
    force_conflicts: Flag,
    /// Number of revisions to keep. Default: 10.
    history_max: Option<Number>,
    /// Delete the history with the release. Default: true.
    #[serde(default = "Flag::yes")]
    purge: Flag,
    /// Program on the host that changes the manifests before they are applied; with Helm 4, the name of a
    /// plugin.
    post_renderer: Option<Text>,
    /// Path of the program `helm` on the host. Default: it is searched in PATH.
    binary_path: Option<HostPath>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    Present,
    Absent,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct SetValue {
    value: Text,
    #[serde(default)]
    value_type: ValueType,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum ValueType {
    #[default]
    Raw,
    String,
    Json,
    File,
}

impl Module for Helm {
    const DECLARATION: Declaration =
        Declaration::new("helm", Repeat::Converges, Locking::None, ClusterEffect::Changes)
            .with_groups(&[Group::Helm])
            .connecting_with(Library::Helm);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let client = Client::new(self.binary_path.as_ref(), &self.release_namespace.0, context)?;
        if self.update_repo_cache.0 {
            client.run(&["repo".to_owned(), "update".to_owned()])?;
        }
        match self.release_state {
            State::Absent => self.uninstall(&client, context),
            State::Present => self.install(&client, context),
        }
    }
}

impl Helm {
    fn uninstall(&self, client: &Client, context: &Context) -> Result<Outcome, Failure> {
        let name = &self.release_name.0;
        let status = client.release(name, ANY)?;
        let is_installed = status.as_ref().is_some_and(|release| {
            !release["status"].as_str().unwrap_or_default().starts_with("uninstall")
        });
        if !is_installed || context.check {
            return Ok(Outcome::changed(is_installed));
        }
        let mut words = vec!["uninstall".to_owned()];
        let mut add = |flag: bool, word: &str| words.extend(flag.then(|| word.to_owned()));
        add(!self.purge.0, "--keep-history");
        add(self.disable_hook.0, "--no-hooks");
        add(self.wait.0, "--wait");
        words.extend(self.timeout.iter().map(|time| format!("--timeout={}", time.0)));
        words.push(name.clone());
        let done = client.run(&words)?;
        Ok(Outcome::changed(true)
            .with("command", done.command)
            .with("stdout", done.output.stdout)
            .with("stderr", done.output.stderr))
    }

    fn install(&self, client: &Client, context: &Context) -> Result<Outcome, Failure> {
        let name = &self.release_name.0;
        let chart = self.chart_ref.as_ref().ok_or_else(|| {
            Failure::new("release_state is present but all of the following are missing: chart_ref")
        })?;
        let mut source = Vec::new();
        source.extend(self.chart_version.iter().map(|version| format!("--version={}", version.0)));
        source.extend(self.chart_repo_url.iter().map(|url| format!("--repo={}", url.0)));
        source.extend(
            self.insecure_skip_tls_verify.0.then(|| "--insecure-skip-tls-verify".to_owned()),
        );
        source.extend(self.plain_http.0.then(|| "--plain-http".to_owned()));
        let mut show = vec!["show", "chart", &chart.0];
        show.extend(source.iter().map(String::as_str));
        let info = client.read(&show)?;
        if self.dependency_update.0 && self.chart_repo_url.is_none() {
            client.run(&["dependency".to_owned(), "update".to_owned(), chart.0.clone()])?;
        }
        let before = client.release(name, INSTALLED)?;
        let declared = self.declared_values()?;
        let changes = match &before {
            None => true,
            Some(release) => self.force.0 || would_change(release, &info, &declared),
        };
        let current = before.as_ref().map(|release| release["values"].clone());
        let outcome = Outcome::changed(changes);
        if !changes {
            return Ok(outcome.with("status", before.unwrap_or_default()));
        }
        if context.check {
            let values = json!({"current": current.unwrap_or(json!({})), "declared": declared});
            return Ok(outcome.with("status", json!({ "values": values })));
        }
        // Only these options have other names in Helm 4.
        let major = if self.force.0 || self.atomic.0 { client.major_version()? } else { 3 };
        let mut words = self.words(before.is_some(), major);
        words.extend(source);
        if !self.release_values.is_empty() {
            // Values may be secret, so they are not arguments.
            let path = context.scratch.join("helm-values.yaml");
            let text = yaml::to_string(&self.release_values)
                .map_err(|error| Failure::new(format!("invalid release_values: {error}")))?;
            fs::write(&path, text).map_err(|error| {
                Failure::new(format!("cannot write {}: {error}", path.display()))
            })?;
            words.push(format!("--values={}", path.display()));
        }
        words.extend([name.clone(), chart.0.clone()]);
        let done = client.run(&words)?;
        let mut outcome = outcome
            .with("command", done.command)
            .with("stdout", done.output.stdout)
            .with("stderr", done.output.stderr)
            .with("status", client.release(name, INSTALLED)?.unwrap_or_default());
        if context.diff {
            let text = |values: &Json| yaml::to_string(values).unwrap_or_default();
            outcome = outcome.with_diff(Diff {
                before_header: format!("{name} (values)"),
                after_header: format!("{name} (values)"),
                before: current.as_ref().map(text).unwrap_or_default().into(),
                after: text(&declared).into(),
                ..Diff::default()
            });
        }
        Ok(outcome)
    }

    /// Returns the values that the user gives, without those of `set_values`.
    fn declared_values(&self) -> Result<Json, Failure> {
        let mut values = Map::new();
        for path in &self.values_files.0 {
            let wrong =
                |error: String| Failure::new(format!("cannot read the values in {path}: {error}"));
            let text = fs::read_to_string(path).map_err(|error| wrong(error.to_string()))?;
            let read: Json =
                serde_yaml::from_str(&text).map_err(|error| wrong(error.to_string()))?;
            merge(&mut values, read.as_object().cloned().unwrap_or_default());
        }
        merge(&mut values, self.release_values.clone());
        Ok(Json::Object(values))
    }

    /// Returns the command with its options, without the names.
    fn words(&self, is_installed: bool, major: u32) -> Vec<String> {
        let mut words: Vec<String> = match self.replace.0 {
            // `upgrade` cannot reuse the name of a deleted release.
            true => vec!["install".to_owned(), "--replace".to_owned()],
            false => vec!["upgrade".to_owned(), "--install".to_owned()],
        };
        let mut add = |flag: bool, word: &str| words.extend(flag.then(|| word.to_owned()));
        add(!self.replace.0 && self.reset_values.0, "--reset-values");
        add(self.reuse_values.is_some_and(|reuse| reuse.0), "--reuse-values");
        add(self.reset_then_reuse_values.0, "--reset-then-reuse-values");
        add(self.wait.0, "--wait");
        add(self.atomic.0, if major < 4 { "--atomic" } else { "--rollback-on-failure" });
        let replaces = self.force.0 && is_installed;
        add(replaces, if major < 4 { "--force" } else { "--force-replace" });
        // Helm 4 otherwise uses server-side apply, which cannot replace objects.
        add(replaces && major >= 4, "--server-side=false");
        add(self.disable_hook.0, "--no-hooks");
        add(self.create_namespace.0, "--create-namespace");
        add(self.skip_crds.0, "--skip-crds");
        add(self.skip_schema_validation.0, "--skip-schema-validation");
        add(self.take_ownership.0, "--take-ownership");
        add(self.force_conflicts.0, "--force-conflicts");
        add(self.replace.0 && self.dependency_update.0, "--dependency-update");
        words.extend(self.timeout.iter().map(|time| format!("--timeout={}", time.0)));
        words.extend(
            self.server_side.iter().map(|mode| format!("--server-side={}", mode.0.to_lowercase())),
        );
        words.extend(self.history_max.iter().map(|number| format!("--history-max={}", number.0)));
        words.extend(self.post_renderer.iter().map(|path| format!("--post-renderer={}", path.0)));
        words.extend(self.values_files.0.iter().map(|path| format!("--values={path}")));
        for SetValue { value, value_type } in &self.set_values {
            let option = match value_type {
                ValueType::Raw => "--set",
                ValueType::String => "--set-string",
                ValueType::Json => "--set-json",
                ValueType::File => "--set-file",
            };
            words.push(format!("{option}={}", value.0));
        }
        words
    }
}

/// Returns whether an upgrade would change the chart, its version or the values.
fn would_change(release: &Json, chart: &Json, declared: &Json) -> bool {
    let text = |value: &Json| value.as_str().unwrap_or_default().to_owned();
    let name = format!("{}-{}", text(&chart["name"]), text(&chart["version"]));
    release["values"] != *declared
        || release["chart"] != name
        || text(&release["app_version"]) != text(&chart["appVersion"])
}

/// Merges mappings as helm does with several files of values.
fn merge(values: &mut Map<String, Json>, new: Map<String, Json>) {
    for (key, value) in new {
        match (values.get_mut(&key), value) {
            (Some(Json::Object(old)), Json::Object(new)) => merge(old, new),
            (_, value) => drop(values.insert(key, value)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn helm(arguments: &Json) -> Helm {
        let mut all = json!({"name": "web", "namespace": "shop", "chart_ref": "stable/web"});
        all.as_object_mut().expect("an object").extend(arguments.as_object().expect("one").clone());
        serde_json::from_value(all).expect("arguments")
    }

    #[test]
    fn options_become_words_of_the_command() {
        let words = |arguments: &Json| helm(arguments).words(true, 3).join(" ");
        assert_eq!(words(&json!({})), "upgrade --install --reset-values");
        assert_eq!(
            words(&json!({"replace": "yes", "wait": true, "wait_timeout": "1m"})),
            "install --replace --wait --timeout=1m"
        );
        let set = json!({"reset_values": false, "set_values": [{"value": "a=1"}, {"value": "b=2", "value_type": "string"}]});
        assert_eq!(words(&set), "upgrade --install --set=a=1 --set-string=b=2");
        let force = helm(&json!({"force": true, "atomic": true, "reset_values": false}));
        assert_eq!(force.words(true, 3).join(" "), "upgrade --install --atomic --force");
        assert_eq!(
            force.words(true, 4).join(" "),
            "upgrade --install --rollback-on-failure --force-replace --server-side=false"
        );
    }

    #[test]
    fn release_changes_with_its_chart_or_values() {
        let chart = json!({"name": "web", "version": "1.2.0", "appVersion": "3"});
        let release = json!({"chart": "web-1.2.0", "app_version": "3", "values": {"a": {"b": 1}}});
        assert!(!would_change(&release, &chart, &json!({"a": {"b": 1}})));
        assert!(would_change(&release, &chart, &json!({})));
        assert!(would_change(
            &release,
            &json!({"name": "web", "version": "1.3.0"}),
            &json!({"a": {"b": 1}})
        ));
    }

    #[test]
    fn values_of_files_are_merged_deeply() {
        let mut values = json!({"a": {"b": 1, "c": 2}}).as_object().cloned().expect("an object");
        merge(&mut values, json!({"a": {"c": 3}, "d": 4}).as_object().cloned().expect("an object"));
        assert_eq!(Json::Object(values), json!({"a": {"b": 1, "c": 3}, "d": 4}));
    }
}
