//! Module `k8s_rollback`: rolls back Deployments and DaemonSets to their previous revision.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::change_error;
use super::revisions::{APPS, revisions};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Library, Locking, Outcome, Repeat,
};
use crate::kubernetes::Resource;
use crate::kubernetes::wait::Selection;
use crate::upgrade::cluster;
use crate::upgrade::cluster::selectors::Selectors;

/// Rolls back Deployments or DaemonSets to their previous revision, like `kubectl rollout undo`. The previous
/// revision is the second highest that still exists, and annotations stay.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct K8sRollback {
    /// API version of the objects. Default: `apps/v1`.
    #[serde(default = "apps", alias = "api", alias = "version")]
    api_version: String,
    /// Kind of the objects: `Deployment` or `DaemonSet`.
    kind: String,
    /// Name of a single object. Default: all objects in the namespace that match the selectors.
    name: Option<String>,
    /// Namespace of the objects. Default: `default`.
    namespace: Option<String>,
    /// Label selectors of the objects. Default: none.
    #[serde(default)]
    label_selectors: Selectors,
    /// Field selectors of the objects. Default: none.
    #[serde(default)]
    field_selectors: Selectors,
}

fn apps() -> String {
    APPS.to_owned()
}

impl Action for K8sRollback {
    const DECLARATION: Declaration =
        Declaration::new("k8s_rollback", Repeat::Unsafe, Locking::None, ClusterEffect::Changes)
            .connecting_with(Library::Python);
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if !["Deployment", "DaemonSet"].contains(&self.kind.as_str()) {
            let msg = format!("Cannot perform rollback on resource of kind {}", self.kind);
            return Err(Error::failed(msg));
        }
        let api = cluster::api(context).await?;
        let resource = Resource::require(&api, &self.api_version, &self.kind).await?;
        let namespace = self.namespace.as_deref().unwrap_or("default");
        let (labels, fields) = (self.label_selectors.all(), self.field_selectors.all());
        let mut selection = Selection::new(resource.clone(), Some(namespace), labels, fields)?;
        if let Some(name) = &self.name {
            selection = selection.named(name)?;
        }
        let mut outcome = Outcome::default();
        let mut done = Vec::new();
        for object in selection.read(&api).await?.0 {
            let name = object.pointer("/metadata/name").and_then(Json::as_str).unwrap_or_default();
            // Rolling back the previous objects again would restore the revision that was wrong.
            let failure = |error: Error| if outcome.changed { error.partial() } else { error };
            let stored = revisions(&api, &self.kind, namespace, &object).await.map_err(failure)?;
            let previous = stored.as_deref().and_then(|all| all.get(1)?.patch());
            match previous {
                Some((kind, patch)) => {
                    let path = resource.object(Some(namespace), name)?;
                    let resources = api.patch(&path, kind, &patch, context.check).await;
                    let resources = resources.map_err(|error| failure(change_error(error)))?;
                    outcome.changed = true;
                    done.push(json!({"changed": true, "method": "patch", "body": patch,
                        "resources": resources}));
                }
                None => {
                    let warning =
                        format!("No rollout history found for resource {}/{name}", self.kind);
                    done.push(json!({"changed": false, "warnings": [warning]}));
                }
            }
        }
        Ok(outcome.with("rollback_info", done))
    }
}
