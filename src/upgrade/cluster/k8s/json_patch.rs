//! Module `k8s_json_patch`: patches an object with the operations of RFC 6902.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use super::wait::{self, WaitCondition, Waiting};
use super::{Done, Target, merge_result, wait_for_object};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Library, Locking, Outcome, Repeat,
};
use crate::upgrade::cluster;
use kup_host::module_utils::args::{Flag, Number, TextList};

/// Applies JSON patch operations to an object.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct K8sJsonPatch {
    /// API version of the object, such as `apps/v1`. Default: `v1`.
    #[serde(default = "super::v1", alias = "api", alias = "version")]
    api_version: String,
    /// Kind of the object.
    kind: String,
    /// Name of the object.
    name: String,
    /// Namespace of the object. Default: `default`.
    namespace: Option<String>,
    /// Patch operations, each with `op`, `path`, and `value` or `from`.
    patch: Vec<Map<String, Json>>,
    /// Fields to leave out of the result, such as `data` or `metadata.annotations[example.org/key]`.
    #[serde(default)]
    hidden_fields: TextList,
    /// Wait until the object is ready. Default: false.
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
}

impl Action for K8sJsonPatch {
    const DECLARATION: Declaration =
        Declaration::new("k8s_json_patch", Repeat::Unsafe, Locking::None, ClusterEffect::Changes)
            .harmless_with("a patch that neither adds elements to lists nor removes them")
            .connecting_with(Library::Python);
    const INTERRUPTIBLE: bool = true;

    fn repeat(&self) -> Repeat {
        match self.patch.iter().any(moves_elements) {
            true => Self::DECLARATION.repeat,
            false => Repeat::Converges,
        }
    }

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let api = cluster::api(context).await?;
        let namespace = self.namespace.as_deref();
        let target = Target::find(&api, &self.api_version, &self.kind, namespace, &self.name)
            .await?
            .hiding(&self.hidden_fields);
        let before =
            api.get(&target.path).await.map_err(|error| with_status(error.code(), error.into()))?;
        let patched = match self.repeat().is_harmless() {
            true => api.clone(),
            false => api.clone().unrepeatable(),
        };
        let result = patched.patch(&target.path, "json", &json!(self.patch), context.check).await;
        let result =
            result.map_err(|error| with_status(error.code(), super::change_error(error)))?;
        let mut done = Done::new("", Some(&target.shown(before.clone())), target.shown(result));
        let mut outcome = Outcome::default();
        if context.diff && done.changed {
            outcome = outcome.with_diff(target.diff(Some(&before), &done.result));
        }
        if self.wait.0 && !context.check {
            let waiting = Waiting::new(self.wait_timeout, self.wait_sleep)
                .condition(self.wait_condition.as_ref());
            wait_for_object(&target, &waiting, &mut done).await.map_err(Error::partial)?;
        }
        Ok(merge_result(outcome, done.into_result()))
    }
}

/// Adds the HTTP status to a failure.
fn with_status(status: Option<u16>, error: Error) -> Error {
    match (error, status) {
        (Error::Failed(failure), Some(status)) => failure.with("status", status).into(),
        (error, _) => error,
    }
}

/// Returns true if the operation adds or removes a list element; repeating it would affect another
/// element.
fn moves_elements(operation: &Map<String, Json>) -> bool {
    let text = |key: &str| operation.get(key).and_then(Json::as_str).unwrap_or_default();
    let is_element = |path: &str| {
        let last = path.rsplit('/').next().unwrap_or_default();
        last == "-" || last.parse::<usize>().is_ok()
    };
    match text("op") {
        "replace" | "test" => false,
        "move" => is_element(text("path")) || is_element(text("from")),
        _ => is_element(text("path")),
    }
}
