//! Module `k8s`: creates, changes and deletes objects of a cluster.

mod cluster_info;
mod definitions;
pub(crate) mod drain_arguments;
mod hidden;
pub(crate) mod info;
mod json_patch;
mod log;
mod revisions;
mod rollback;
mod rollout;
mod scale;
mod selected;
mod selector;
mod service;
mod taint;
mod target;
pub(crate) mod wait;

use std::time::Instant;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Group, Library, Locking, Outcome, Repeat,
};
use crate::kubernetes::object_fields::stable_part;
use crate::kubernetes::wait::Selection;
use crate::kubernetes::{Api, ApiError};
use crate::upgrade::cluster;
pub(super) use cluster_info::K8sClusterInfo;
pub(super) use json_patch::K8sJsonPatch;
use kup_host::module_utils::args::{Flag, Number, TextList};
pub(super) use log::K8sLog;
pub(super) use rollback::K8sRollback;
pub(super) use rollout::Rollout;
pub(super) use scale::K8sScale;
use selector::selector;
pub(super) use service::K8sService;
pub(super) use taint::K8sTaint;
use target::Target;
use wait::{WaitCondition, Waiting};

/// Patch types that are tried in order: built-in kinds support the first, all kinds the second.
const PATCHES: [&str; 2] = ["strategic-merge", "merge"];
/// Method in the result for deleted objects.
const DELETE: &str = "delete";
/// HTTP statuses with which the API server refuses a patch, but perhaps not one of another type: it does not support the
/// type for this kind, or the merged object is invalid, such as a Service with its old and its new ports.
const REFUSED: [u16; 3] = [400, 415, 422];

/// Creates, changes or deletes objects.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct K8s {
    /// Desired state of the objects. Default: `present`.
    #[serde(default)]
    state: State,
    /// Definition of the objects: a mapping, a list of mappings, or a YAML string. Excludes `src`
    /// and `template`.
    #[serde(alias = "resource_definition", alias = "inline")]
    definition: Option<Json>,
    /// YAML file on the task's host, or else on this machine; or a URL, which the host downloads. Excludes `definition` and `template`.
    src: Option<String>,
    /// Jinja2 template on this machine that renders to YAML, or a list of templates. Each is
    /// given by its path, or as a mapping with `path` and the delimiters of the module `template`.
    /// Excludes `definition` and `src`.
    template: Option<Json>,
    /// API version for objects that do not define it. Default: `v1`.
    #[serde(alias = "api", alias = "version")]
    api_version: Option<String>,
    /// Kind for objects that do not define it.
    kind: Option<String>,
    /// Name for objects that do not define it.
    name: Option<String>,
    /// Namespace for objects that do not define it. Default: `default`.
    namespace: Option<String>,
    /// Start of the name for a new object that has none; a random suffix completes it.
    generate_name: Option<String>,
    /// Append a hash of its content to the name of a ConfigMap or Secret. Default: false.
    #[serde(default)]
    append_hash: Flag,
    /// Selects the definitions to apply; in state `absent` without a name, the objects to delete.
    #[serde(default)]
    label_selectors: TextList,
    /// In state `absent` without a name, delete all objects of the kind in the namespace. Default: false.
    #[serde(default, alias = "all")]
    delete_all: Flag,
    /// Fields to leave out of the result, such as `data` or `metadata.annotations[example.org/key]`.
    #[serde(default)]
    hidden_fields: TextList,
    /// Has the API server check each definition against its schema first: `fail_on_error` (default: only a warning), and
    /// `strict` (default: true), which reports unknown fields.
    validate: Option<Validate>,
    /// Also remove fields that were applied before but are not in the definition, as `kubectl apply` does.
    /// Default: false.
    #[serde(default)]
    apply: Flag,
    /// Makes `apply` server-side: the field manager, and whether it takes over fields owned by others.
    server_side_apply: Option<ServerSideApply>,
    /// Replace an existing object instead of merging the definition into it. Default: false.
    #[serde(default)]
    force: Flag,
    /// Patch types for existing objects, tried in order: `strategic-merge`, `merge` or `json`.
    /// Default: `strategic-merge`, then `merge`.
    merge_type: Option<TextList>,
    /// Options for deletions: `propagationPolicy`, `gracePeriodSeconds` and `preconditions`.
    /// Default: background propagation; under Ansible's names, the default of the kind.
    delete_options: Option<Map<String, Json>>,
    /// Continue with the remaining objects after a failure, which is reported in the result of its
    /// object. Default: false.
    #[serde(default)]
    continue_on_error: Flag,
    /// Wait until each object is ready, or has been deleted. Default: false.
    #[serde(default)]
    wait: Flag,
    /// Maximum time to wait in seconds. Default: 120.
    #[serde(default = "wait::timeout")]
    wait_timeout: Number,
    /// Interval between reads in seconds while the API server does not report changes. Default: 1.
    #[serde(default = "wait::sleep")]
    wait_sleep: Number,
    /// Condition to wait for. Default: the object is ready by the rules of its kind.
    wait_condition: Option<WaitCondition>,
    /// Fields that the objects must contain, with these values. List elements are matched by name
    /// or type. Default: none.
    wait_definition: Option<Json>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    Present,
    /// Changed if it exists, but not created.
    Patched,
    Absent,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ServerSideApply {
    /// Name of the field manager.
    field_manager: String,
    /// Take over fields that are owned by other field managers. Default: false.
    #[serde(default)]
    force_conflicts: Flag,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Validate {
    #[serde(default)]
    fail_on_error: Flag,
    #[serde(default = "Flag::yes")]
    strict: Flag,
    /// The schema is always that of the cluster.
    #[serde(rename = "version")]
    _version: Option<Json>,
}

/// Returns the default API version.
pub(super) fn v1() -> String {
    "v1".to_owned()
}

/// Result of the operation on one object.
#[derive(Default)]
struct Done {
    changed: bool,
    method: &'static str,
    result: Json,
    /// Time spent waiting, in seconds.
    duration: Option<u64>,
    warning: Option<String>,
}

impl Action for K8s {
    const DECLARATION: Declaration =
        Declaration::new("k8s", Repeat::Converges, Locking::None, ClusterEffect::Changes)
            .with_groups(&[Group::K8s])
            .connecting_with(Library::Python);
    /// The API server completes each request atomically.
    const INTERRUPTIBLE: bool = true;

    fn repeat(&self) -> Repeat {
        // Each attempt would create another object.
        let is_generated = self.generate_name.is_some()
            || self
                .definition
                .as_ref()
                .is_some_and(|definition| definition.to_string().contains("generateName"));
        if is_generated { Repeat::Unsafe } else { Self::DECLARATION.repeat }
    }

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if self.apply.0 && self.merge_type.is_some() {
            return Err(Error::failed("parameters are mutually exclusive: merge_type|apply"));
        }
        let api = cluster::api(context).await?;
        let mut objects = definitions::from_arguments(&self, context).await?;
        if let ([object], true) = (&objects[..], self.delete_all.0)
            && self.state == State::Absent
            && !selected::has_name(object)
        {
            objects = selected::objects(&api, object, &self.label_selectors).await?;
        }
        let mut whole = Outcome::default();
        let mut results = Vec::new();
        for object in &objects {
            let one = match self.process_definition(&api, object, context, &mut whole).await {
                Err(Error::Failed(failure)) if self.continue_on_error.0 => {
                    let mut error = failure.result.clone();
                    error.insert("msg".to_owned(), json!(failure.to_string()));
                    let mut result = Done { result: json!({}), ..Done::default() }.into_result();
                    result.insert("error".to_owned(), error.into());
                    result
                }
                one => one?,
            };
            whole.changed |= one.get("changed") == Some(&Json::Bool(true));
            results.push(one);
        }
        Ok(match <[_; 1]>::try_from(results) {
            Ok([one]) => merge_result(whole, one),
            Err(results) => whole.with("result", json!({"results": results})),
        })
    }
}

/// Merges the result of a single object into the outcome of the task.
fn merge_result(mut outcome: Outcome, mut result: Map<String, Json>) -> Outcome {
    outcome.changed |= result.shift_remove("changed") == Some(Json::Bool(true));
    outcome.result.extend(result);
    outcome
}

impl K8s {
    /// Processes the objects that a definition stands for.
    async fn process_definition(
        &self,
        api: &Api,
        definition: &Json,
        context: &Context,
        whole: &mut Outcome,
    ) -> Result<Map<String, Json>, Error> {
        if self.state != State::Absent && !selector::selects(&self.label_selectors.0, definition)? {
            let mut result = Done { result: json!({}), ..Done::default() }.into_result();
            result.insert("msg".to_owned(), selected::filtered(definition).into());
            return Ok(result);
        }
        if selected::has_name(definition) {
            return self.process_object(api, definition, context, whole).await;
        }

        if self.state != State::Absent || self.label_selectors.0.is_empty() {
            return Err(Error::failed("an object needs metadata.name"));
        }
        let mut answers = Vec::new();
        for object in selected::objects(api, definition, &self.label_selectors).await? {
            answers.extend(
                self.process_object(api, &object, context, whole).await?.shift_remove("result"),
            );
        }
        let changed = !answers.is_empty();
        let result = if changed { answers.into() } else { json!({}) };
        Ok(Done { changed, method: DELETE, result, ..Done::default() }.into_result())
    }

    /// Returns the warning about a definition that its schema does not allow.
    async fn check(&self, target: &Target<'_>, object: &Json) -> Result<Option<String>, Error> {
        let Some(validate) = &self.validate else { return Ok(None) };
        let collection = target.resource.collection(Some(target.namespace))?;
        let violation = target.api.violation(&collection, object, validate.strict.0).await?;
        match violation.map(|text| format!("{}: {text}", target.what())) {
            Some(text) if validate.fail_on_error.0 => Err(Error::failed(text)),
            warning => Ok(warning),
        }
    }

    async fn process_object(
        &self,
        api: &Api,
        object: &Json,
        context: &Context,
        whole: &mut Outcome,
    ) -> Result<Map<String, Json>, Error> {
        let target = Target::of(api, object).await?.hiding(&self.hidden_fields);
        let object = &target.resource.with_kind(object.clone());
        let warning = self.check(&target, object).await?;
        let before = api.get_opt(&target.path).await?;
        let mut done = match (self.state, &before) {
            (State::Absent, _) => self.delete(&target, before.is_some(), context).await?,
            (State::Patched, None) => Done {
                result: json!({}),
                warning: Some(format!(
                    "{} does not exist and is not created in state patched",
                    target.what()
                )),
                ..Done::default()
            },
            _ => self.put(&target, object, before.as_ref(), context.check).await?,
        };
        done.warning = done.warning.or(warning);
        if context.diff && done.changed && self.state != State::Absent {
            *whole = std::mem::take(whole).with_diff(target.diff(before.as_ref(), &done.result));
        }
        if self.wait.0 && !context.check && !done.method.is_empty() {
            let waiting = Waiting::new(self.wait_timeout, self.wait_sleep)
                .condition(self.wait_condition.as_ref())
                .definition(self.wait_definition.as_ref());
            wait_for_object(&target, &waiting, &mut done).await?;
        }
        Ok(done.into_result())
    }

    async fn delete(
        &self,
        target: &Target<'_>,
        is_there: bool,
        context: &Context,
    ) -> Result<Done, Error> {
        let mut answer = None;
        if is_there {
            let mut options = json!({"apiVersion": "v1", "kind": "DeleteOptions"});
            // By default, the pods of a Job outlive it.
            if !context.session.is_ansible {
                options["propagationPolicy"] = json!("Background");
            }
            if context.check {
                options["dryRun"] = json!(["All"]);
            }
            for (key, value) in self.delete_options.iter().flatten() {
                options[key] = value.clone();
            }
            answer = target.api.delete_with_answer(&target.path, &options).await?;
        }
        let result = target.shown(answer.unwrap_or_else(|| json!({})));
        Ok(Done { changed: is_there, method: DELETE, result, ..Done::default() })
    }

    /// Creates or changes the object.
    async fn put(
        &self,
        target: &Target<'_>,
        object: &Json,
        before: Option<&Json>,
        dry: bool,
    ) -> Result<Done, Error> {
        let Target { api, path, .. } = target;
        let (method, result) = match before {
            _ if self.apply.0 => match &self.server_side_apply {
                Some(ServerSideApply { field_manager, force_conflicts }) => {
                    let force = force_conflicts.0;
                    ("apply", api.apply_as(field_manager, force, path, object, dry).await?)
                }
                None => ("apply", target.apply(object, before, dry).await?),
            },
            None => ("create", target.create(object, dry).await?),
            Some(before) if self.force.0 => {
                let mut object = object.clone();
                let version = before.pointer("/metadata/resourceVersion").cloned();
                object["metadata"]["resourceVersion"] = version.unwrap_or_default();
                ("replace", api.put(path, &object, dry).await?)
            }
            Some(_) => ("update", self.patch(target, object, dry).await?),
        };
        let before = before.map(|object| target.shown(object.clone()));
        Ok(Done::new(method, before.as_ref(), target.shown(result)))
    }

    async fn patch(&self, target: &Target<'_>, object: &Json, dry: bool) -> Result<Json, ApiError> {
        let given = self.merge_type.iter().flat_map(|kinds| &kinds.0).map(String::as_str);
        let mut kinds: Vec<_> = given.collect();
        if kinds.is_empty() {
            kinds.extend(PATCHES);
        }
        let mut last = ApiError::Other("merge_type is empty".to_owned());
        for kind in kinds {
            match target.api.patch(&target.path, kind, object, dry).await {
                Err(error) if error.code().is_some_and(|code| REFUSED.contains(&code)) => {
                    last = error;
                }
                done => return done,
            }
        }
        Err(last)
    }
}

/// Waits until the object is in the desired state, or has been deleted.
async fn wait_for_object(
    target: &Target<'_>,
    waiting: &Waiting,
    done: &mut Done,
) -> Result<(), Error> {
    let began = Instant::now();
    let resource = target.resource.clone();
    let selection = Selection::new(resource, Some(target.namespace), &[], &[])?;
    let selection = selection.named(target.name)?;
    let waited = match done.method {
        DELETE => {
            let gone = waiting.absent(target.api, &selection, &target.what()).await;
            gone.map(|()| done.result.clone())
        }
        _ => {
            let found = waiting.present(target.api, &selection, &target.what()).await;
            found.map(|found| found.into_iter().next().unwrap_or_default())
        }
    };
    done.duration = Some(began.elapsed().as_secs());
    match waited {
        Ok(result) => {
            done.result = target.shown(result);
            Ok(())
        }
        // The result still includes the completed operation.
        Err(Error::Failed(mut failure)) => {
            failure.changed |= done.changed;
            let mut result = std::mem::take(done).into_result();
            result.shift_remove("changed");
            failure.result.extend(result);
            Err(Error::Failed(failure))
        }
        Err(error) => Err(error),
    }
}

/// Converts the error of a request for a change, which the server may have made nevertheless.
fn change_error(error: ApiError) -> Error {
    match error.is_uncertain() {
        true => Error::from(error).partial(),
        false => error.into(),
    }
}

impl Done {
    fn new(method: &'static str, before: Option<&Json>, result: Json) -> Self {
        let changed = before.map(stable_part) != Some(stable_part(&result));
        Self { changed, method, result, ..Self::default() }
    }

    fn into_result(self) -> Map<String, Json> {
        let mut result = Map::new();
        result.insert("changed".to_owned(), json!(self.changed));
        result.insert("result".to_owned(), self.result);
        if !self.method.is_empty() {
            result.insert("method".to_owned(), json!(self.method));
        }
        if let Some(seconds) = self.duration {
            result.insert("duration".to_owned(), json!(seconds));
        }
        if let Some(warning) = self.warning {
            result.insert("warnings".to_owned(), json!([warning]));
        }
        result
    }
}
