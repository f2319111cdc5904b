//! Objects with only the fields that tell their health. Thousands of complete ones need gigabytes.

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value as Json, json};

use crate::availability::Endpoint;
use crate::{Api, ApiError, CollectionPath, Query};

#[derive(Default, Deserialize, Serialize)]
#[serde(default)]
struct Summary {
    metadata: Metadata,
    spec: Spec,
    status: Json,
    #[serde(skip_serializing_if = "Json::is_null")]
    webhooks: Json,
    #[serde(deserialize_with = "one_if_ready", skip_serializing_if = "Json::is_null")]
    endpoints: Json,
}

#[derive(Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
struct Metadata {
    namespace: Json,
    name: Json,
    creation_timestamp: Json,
    generation: Json,
    labels: Json,
}

#[derive(Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    #[serde(skip_serializing_if = "Json::is_null")]
    replicas: Json,
    #[serde(skip_serializing_if = "Json::is_null")]
    paused: Json,
    #[serde(skip_serializing_if = "Json::is_null")]
    update_strategy: Json,
    #[serde(skip_serializing_if = "Option::is_none")]
    template: Option<Template>,
    #[serde(skip_serializing_if = "Json::is_null")]
    selector: Json,
    #[serde(skip_serializing_if = "Json::is_null")]
    rules: Json,
    #[serde(skip_serializing_if = "Json::is_null")]
    default_backend: Json,
    #[serde(skip_serializing_if = "Json::is_null")]
    service: Json,
}

#[derive(Default, Deserialize, Serialize)]
#[serde(default)]
struct Template {
    metadata: TemplateMetadata,
}

#[derive(Default, Deserialize, Serialize)]
#[serde(default)]
struct TemplateMetadata {
    labels: Json,
}

/// Reduces the endpoints of a slice to one, if any is ready.
fn one_if_ready<'de, D: Deserializer<'de>>(from: D) -> Result<Json, D::Error> {
    let endpoints = Option::<Vec<Endpoint>>::deserialize(from)?.unwrap_or_default();
    Ok(if endpoints.iter().any(Endpoint::is_ready) { json!([{}]) } else { Json::Null })
}

/// Lists the objects of a kind.
pub(super) async fn list(
    api: &Api,
    path: &CollectionPath,
    kind: &str,
) -> Result<Vec<Json>, ApiError> {
    let summaries = api.list_as::<Summary>(path, &Query::default()).await?;
    let with_kind = |summary: Summary| {
        let mut object = json!(summary);
        // Objects in a list have no kind.
        object["kind"] = kind.into();
        object
    };
    Ok(summaries.into_iter().map(with_kind).collect())
}
