//! Objects that a task selects by their labels.

use serde_json::{Value as Json, json};

use crate::kubernetes::wait::Selection;
use crate::kubernetes::{Api, ApiError, Resource};
use kup_host::module_utils::args::TextList;

pub(super) fn has_name(definition: &Json) -> bool {
    definition["metadata"]["name"].as_str().is_some_and(|name| !name.is_empty())
}

/// Returns definitions that name the objects with these labels, of a definition's kind and in its namespace.
pub(super) async fn objects(
    api: &Api,
    definition: &Json,
    labels: &TextList,
) -> Result<Vec<Json>, ApiError> {
    let text = |key: &str| definition[key].as_str().unwrap_or_default();
    let resource = Resource::require(api, text("apiVersion"), text("kind")).await?;
    let namespace = definition["metadata"]["namespace"].as_str();
    let (found, _) = Selection::new(resource, namespace, &labels.0, &[])?.read(api).await?;

    let named = found.iter().map(|object| {
        let metadata = &object["metadata"];
        json!({"apiVersion": object["apiVersion"], "kind": object["kind"],
            "metadata": {"name": metadata["name"], "namespace": metadata["namespace"]}})
    });
    Ok(named.collect())
}

/// Returns the message of kubernetes.core for a definition that is not selected.
pub(super) fn filtered(definition: &Json) -> String {
    let [kind, name, namespace] = ["/kind", "/metadata/name", "/metadata/namespace"]
        .map(|pointer| definition.pointer(pointer).and_then(Json::as_str).unwrap_or("None"));
    format!("resource 'kind={kind},name={name},namespace={namespace}' filtered by label_selectors.")
}
