//! Module `k8s_info`: reads objects of a cluster.

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};
use serde_json::{Value as Json, json};

use super::hidden;
use super::wait::{self, WaitCondition, Waiting};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Group, Library, Locking, Outcome, Repeat,
};
use crate::kubernetes::wait::Selection;
use crate::kubernetes::{Api, ApiError, Resource};
use crate::upgrade::cluster;
use kup_host::module_utils::args::{Flag, Number, TextList};

/// Reads one or several objects, and optionally waits until they are ready. Unlike in kubernetes.core, a `wait` for
/// objects that do not appear fails.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct K8sInfo {
    /// API version of the objects, such as `apps/v1`. Default: `v1`.
    #[serde(default = "super::v1", alias = "api", alias = "version")]
    api_version: String,
    /// Kind of the objects.
    kind: String,
    /// Name of a single object. Default, also if it is empty: all objects that match the selectors.
    #[serde(default, deserialize_with = "filled")]
    name: Option<String>,
    /// Namespace of the objects. Default, also if it is empty: `default` with a name, otherwise all
    /// namespaces.
    #[serde(default, deserialize_with = "filled")]
    namespace: Option<String>,
    /// Label selectors that the objects must match. Default: none.
    #[serde(default)]
    label_selectors: TextList,
    /// Field selectors that the objects must match. Default: none.
    #[serde(default)]
    field_selectors: TextList,
    /// Fields to leave out of the result, such as `data` or `metadata.annotations[example.org/key]`.
    #[serde(default)]
    hidden_fields: TextList,
    /// Return only the metadata of the objects. Default: false.
    #[serde(default)]
    metadata_only: Flag,
    /// Wait until there is at least one object and all objects are ready. Default: false.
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
    /// Previously registered versions of the objects; the wait ends only when the objects differ
    /// from them. Default: none.
    #[serde(default)]
    wait_changed_since: Vec<Json>,
}

/// Reads a string; None if it is empty.
fn filled<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    let text = Option::<String>::deserialize(deserializer)?;
    Ok(text.filter(|text| !text.is_empty()))
}

impl Action for K8sInfo {
    const DECLARATION: Declaration =
        Declaration::new("k8s_info", Repeat::Reads, Locking::None, ClusterEffect::None)
            .with_groups(&[Group::K8s])
            .connecting_with(Library::Python);
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let api = cluster::api(context).await?;
        // The object may be the API server's own pod.
        let resource = match Resource::search(&api, &self.api_version, &self.kind).await? {
            Some(resource) => resource,
            // Playbooks use this to find out whether the cluster has a kind.
            None if !self.wait.0 => {
                let msg = format!(
                    "Failed to find API for resource with apiVersion \"{}\" and kind \"{}\"",
                    self.api_version, self.kind
                );
                let nothing = Outcome::default().with("api_found", false).with("msg", msg);
                return Ok(nothing.with("resources", json!([])));
            }
            None => Resource::require(&api, &self.api_version, &self.kind).await?,
        };
        let objects = if self.wait.0 {
            let waiting = Waiting::new(self.wait_timeout, self.wait_sleep)
                .condition(self.wait_condition.as_ref())
                .definition(self.wait_definition.as_ref())
                .changed_since(&self.wait_changed_since);
            let name = self.name.as_deref().unwrap_or("objects");
            let what = format!("{} {name}", self.kind);
            waiting.present(&api, &self.selection(&resource)?, &what).await?
        } else {
            self.read(&api, &resource).await?
        };
        let objects: Vec<_> = objects.into_iter().map(|object| self.shown(object)).collect();
        Ok(Outcome::default().with("api_found", true).with("resources", json!(objects)))
    }
}

impl K8sInfo {
    fn shown(&self, mut object: Json) -> Json {
        if self.metadata_only.0 {
            let metadata = object["metadata"].take();
            object = json!({"apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadata", "metadata": metadata});
        }
        hidden::without(object, &self.hidden_fields)
    }

    async fn read(&self, api: &Api, resource: &Resource) -> Result<Vec<Json>, Error> {
        if let Some(name) = &self.name {
            // Permission to read an object does not imply permission to list them.
            let path = resource.object(self.namespace(), name)?;
            return Ok(api.get_opt(&path).await?.into_iter().collect());
        }
        Ok(self.selection(resource)?.read(api).await?.0)
    }

    fn selection(&self, resource: &Resource) -> Result<Selection, ApiError> {
        let (labels, fields) = (&self.label_selectors.0, &self.field_selectors.0);
        let all = Selection::new(resource.clone(), self.namespace(), labels, fields)?;
        self.name.iter().try_fold(all, |all, name| all.named(name))
    }

    /// Returns the namespace; a named object without one is in the default namespace, as with
    /// kubectl.
    fn namespace(&self) -> Option<&str> {
        self.namespace.as_deref().or(self.name.as_ref().map(|_| "default"))
    }
}
