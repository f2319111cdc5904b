//! Module `k8s_log`: reads the log of a pod.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::{Target, selector};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Group, Library, Locking, Outcome, Repeat,
};
use crate::kubernetes::wait::Selection;
use crate::kubernetes::{Api, ApiError, Query, Resource};
use crate::upgrade::cluster;
use crate::upgrade::cluster::selectors::Selectors;
use kup_host::module_utils::args::{Flag, Number, Text};

/// Reads the log of a pod, or of the first pod of a workload or label selector. Pod is the only kind whose own log it
/// reads.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct K8sLog {
    /// API version of the object, such as `apps/v1`. Default: `v1`.
    #[serde(default = "super::v1", alias = "api", alias = "version")]
    api_version: String,
    /// Kind of the object: a pod, or a workload whose first pod is used. Default: `Pod`.
    #[serde(default = "pod")]
    kind: String,
    /// Name of the object; excludes `label_selectors`.
    name: Option<String>,
    /// Namespace of the object. Default: `default`.
    namespace: Option<String>,
    /// Label selectors of the pod; excludes `name`.
    #[serde(default)]
    label_selectors: Selectors,
    /// Name of the container; required if the pod has several.
    container: Option<String>,
    /// Read the logs of all containers, one after the other. Default: false.
    #[serde(default)]
    all_containers: Flag,
    /// Read only entries from the last seconds. Default: all entries.
    since_seconds: Option<Text>,
    /// Read the log of the container's previous instance. Default: false.
    #[serde(default)]
    previous: Flag,
    /// Number of lines to read from the end of the log. Default: all lines.
    tail_lines: Option<Number>,
}

fn pod() -> String {
    "Pod".to_owned()
}

impl Action for K8sLog {
    const DECLARATION: Declaration =
        Declaration::new("k8s_log", Repeat::Reads, Locking::None, ClusterEffect::None)
            .with_groups(&[Group::K8s])
            .connecting_with(Library::Python);
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let api = cluster::api(context).await?;
        let name = self.pod(&api).await?;
        let mut log = String::new();
        match self.all_containers.0 {
            true => {
                let path = Resource::pods().object(Some(self.namespace()), &name)?;
                let pod = api.get(&path).await.map_err(|error| self.failed(&name, &error))?;
                let started = pod.pointer("/status/containerStatuses").and_then(Json::as_array);
                let started = started.into_iter().flatten();
                for container in started.filter_map(|one| one.get("name")?.as_str()) {
                    log += &self.read(&api, &name, Some(container)).await?;
                }
            }
            false => log = self.read(&api, &name, self.container.as_deref()).await?,
        }
        let lines: Vec<_> = log.split('\n').collect();
        Ok(Outcome::default().with("log_lines", json!(lines)).with("log", log))
    }
}

impl K8sLog {
    fn namespace(&self) -> &str {
        self.namespace.as_deref().unwrap_or("default")
    }

    /// Returns the name of the pod.
    async fn pod(&self, api: &Api) -> Result<String, Error> {
        if self.container.is_some() && self.all_containers.0 {
            let msg = "parameters are mutually exclusive: container|all_containers";
            return Err(Error::failed(msg));
        }
        let is_pod = matches!(self.kind.to_lowercase().as_str(), "pod" | "pods");
        let labels = match (&self.name, self.label_selectors.all()) {
            (Some(_), [_, ..]) => {
                return Err(Error::failed("Only one of name or label_selectors can be provided"));
            }
            (Some(name), []) if is_pod => return Ok(name.clone()),
            (Some(name), []) => {
                let namespace = Some(self.namespace());
                let target =
                    Target::find(api, &self.api_version, &self.kind, namespace, name).await?;
                selector(&api.get(&target.path).await?).ok_or_else(|| {
                    Error::failed(format!(
                        "cannot find the pods of {}: it has no selector",
                        target.what()
                    ))
                })?
            }
            (None, labels) if is_pod && !labels.is_empty() => labels.to_vec(),
            (None, _) => {
                return Err(Error::failed(
                    "name must be provided for resources that do not support the log subresource",
                ));
            }
        };
        let selection = Selection::new(Resource::pods(), Some(self.namespace()), &labels, &[])?;
        let (pods, _) = selection.read(api).await?;
        let name = pods.first().and_then(|pod| pod.pointer("/metadata/name")?.as_str());
        name.map(str::to_owned).ok_or_else(|| {
            let (namespace, labels) = (self.namespace(), labels.join(","));
            Error::failed(format!("No pods in namespace {namespace} matched selector {labels}"))
        })
    }

    async fn read(&self, api: &Api, name: &str, container: Option<&str>) -> Result<String, Error> {
        let tail = self.tail_lines.map(|lines| lines.0.to_string());
        let parameters = [
            ("container", container),
            ("sinceSeconds", self.since_seconds.as_ref().map(|seconds| seconds.0.as_str())),
            ("tailLines", tail.as_deref()),
        ];
        let mut query = Query::default().with("previous", &self.previous.0.to_string());
        for (name, value) in parameters {
            query = value.map_or(query.clone(), |value| query.with(name, value));
        }
        let pod = Resource::pods().object(Some(self.namespace()), name)?;
        let read = api.text(&pod.subresource("log"), &query).await;
        read.map_err(|error| self.failed(name, &error))
    }

    fn failed(&self, name: &str, error: &ApiError) -> Error {
        Error::failed(match error {
            error if error.is_not_found() => format!("Pod {}/{name} not found.", self.namespace()),
            ApiError::Status { message, .. } => {
                format!("Unable to retrieve log from Pod due to: {message}")
            }
            error => format!("Unable to retrieve log from Pod due to: {error}"),
        })
    }
}
