//! Health of everything that applications consist of: workloads, Services, volumes, webhooks, APIs.

mod census;
mod comparison;
mod damage;
mod pods;
mod services;
mod summary;

use std::collections::{BTreeMap, BTreeSet};

use futures::future::try_join_all;
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use self::census::Census;
pub use self::damage::Damage;
use self::services::Services;
pub(crate) use self::services::wants_no_pods;
use super::catalog::Catalog;
use super::ready::ExpectedState;
use super::startup::{self, Startup};
use super::{Api, ApiError, Query};
use kup_host::module_utils::glob;

/// Resources that are read, in the version that the cluster prefers.
const KINDS: &[(&str, &str)] = &[
    ("admissionregistration.k8s.io", "MutatingWebhookConfiguration"),
    ("admissionregistration.k8s.io", "ValidatingWebhookConfiguration"),
    ("apiregistration.k8s.io", "APIService"),
    ("apps", "DaemonSet"),
    ("apps", "Deployment"),
    ("apps", "StatefulSet"),
    ("batch", "Job"),
    ("discovery.k8s.io", "EndpointSlice"),
    ("networking.k8s.io", "Ingress"),
    ("", "PersistentVolumeClaim"),
    ("", "Service"),
];

/// Label of the Jobs that run this program. They end as failed when their node is drained, and others continue
/// their work.
pub const UPGRADE_LABEL: &str = "kup-play.dev/upgrade";

/// An object that does not work, and the reason.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Unhealthy {
    /// `NAMESPACE/KIND.GROUP/NAME`
    pub object: String,
    pub reason: String,
    /// The pods of a workload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pods: Option<Pods>,
    /// Number of nodes that have a ready pod of the last change, while a DaemonSet is rolled out.
    #[serde(skip)]
    pub rolled_out: Option<i64>,
    #[serde(skip)]
    created: Option<Timestamp>,
    /// True if it cannot recover, as a Job that has failed.
    #[serde(skip)]
    is_final: bool,
    /// Workloads behind the Services that it lacks, as `NAMESPACE/NAME`, each with its number of replicas.
    #[serde(skip)]
    workloads: BTreeMap<String, i64>,
    /// These Services, for a Service or an Ingress. A webhook or an API without its workload hinders others.
    #[serde(skip)]
    services: Vec<String>,
    /// True for a DaemonSet that no longer selects some nodes.
    #[serde(skip)]
    has_lost_nodes: bool,
}

/// Numbers of the pods of a workload. A DaemonSet wants none on a dead node.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct Pods {
    ready: i64,
    wanted: i64,
}

impl Pods {
    fn missing(self) -> i64 {
        (self.wanted - self.ready).max(0)
    }
}

impl Unhealthy {
    pub fn new(object: String, reason: String) -> Self {
        Self { object, reason, ..Self::default() }
    }

    /// Returns `NAMESPACE/NAME`.
    pub fn short_name(&self) -> String {
        let mut parts = self.object.split('/');
        format!("{}/{}", parts.next().unwrap_or_default(), parts.next_back().unwrap_or_default())
    }

    pub fn line(&self) -> String {
        format!("{}: {}", self.object, self.reason)
    }

    /// Returns a string that changes when the object makes progress.
    pub fn state(&self) -> String {
        format!("{} {:?}", self.line(), self.rolled_out)
    }
}

/// Health of a cluster at some time.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Health {
    /// Time in RFC 3339 format.
    pub at: String,
    /// Number of objects that were checked.
    pub checked: usize,
    /// Each `object` that is not healthy, with the `reason`; a workload also with its `ready` and `wanted` `pods`.
    #[schemars(with = "Vec<serde_json::Map<String, Json>>")]
    pub unhealthy: Vec<Unhealthy>,
    /// Without `before`, the number of ready pods that keep crashing, by workload (`NAMESPACE/NAME`). A later comparison does
    /// without them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unstable: BTreeMap<String, i64>,
    /// Workloads and Services (`NAMESPACE/NAME`) whose pods cannot come back after their eviction.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    #[schemars(skip)]
    pub lost: BTreeSet<String>,
    /// Only a baseline has it, and not one of an earlier release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    census: Option<Census>,
}

impl Health {
    /// Returns the health at a time when these objects did not work.
    pub fn with_unhealthy(at: &str, objects: &[String]) -> Self {
        let unhealthy = objects.iter().map(|object| Unhealthy::new(object.clone(), String::new()));
        Self { at: at.to_owned(), unhealthy: unhealthy.collect(), ..Self::default() }
    }

    /// Reads the health with which later ones are compared.
    pub async fn read_baseline(api: &Api) -> Result<Self, ApiError> {
        let unstable = pods::unstable(api).await?;
        let objects = Self::list(api).await?;
        let census = Some(Census::read(api, &objects).await?);
        Ok(Self { unstable, census, ..Self::from_objects(&objects, Timestamp::now()) })
    }

    /// Returns the nodes whose kubelets were evicting pods, if this is a baseline that tells.
    pub fn nodes_under_pressure(&self) -> Option<&BTreeSet<String>> {
        self.census.as_ref().map(|census| &census.under_pressure)
    }

    /// Reads the health, including what has disappeared since an earlier time.
    pub async fn read_since(api: &Api, before: &Self) -> Result<Self, ApiError> {
        let mut health = Self::read(api).await?;
        if let Some(census) = &before.census {
            let losses = census.losses(api).await?;
            health.unhealthy.retain(|one| losses.iter().all(|loss| loss.object != one.object));
            health.unhealthy.extend(losses);
        }
        Ok(health)
    }

    /// Reads all objects and checks them.
    pub async fn read(api: &Api) -> Result<Self, ApiError> {
        Ok(Self::from_objects(&Self::list(api).await?, Timestamp::now()))
    }

    /// Returns all objects, each with its name.
    async fn list(api: &Api) -> Result<Vec<(String, Json)>, ApiError> {
        let mut catalog = Catalog::new(api);
        let mut resources = Vec::new();
        for (group, kind) in KINDS {
            resources.extend(catalog.find_in(group, kind).await?);
        }
        let lists = resources.iter().map(async |resource| {
            let objects = summary::list(api, &resource.collection(None)?, &resource.kind).await?;
            let named = objects.into_iter().map(|object| (resource.name_of(&object), object));
            Ok::<Vec<_>, ApiError>(named.collect())
        });
        let mut objects: Vec<_> = try_join_all(lists).await?.into_iter().flatten().collect();

        let is_lacking =
            |object: &Json| kind(object) == "DaemonSet" && count_pods(object).missing() > 0;
        if objects.iter().any(|(_, object)| is_lacking(object)) {
            let dead = pods::on_dead_nodes(api).await?;
            for (_, set) in objects.iter_mut().filter(|(_, object)| is_lacking(object)) {
                leave_out_nodes(set, dead.get(&short_name(set)).copied().unwrap_or(0));
            }
        }
        Ok(objects)
    }

    fn from_objects(objects: &[(String, Json)], now: Timestamp) -> Self {
        let services = Services::new(objects);
        let mut health = Self { at: now.to_string(), ..Self::default() };
        for (name, object) in objects.iter().filter(|(_, object)| kind(object) != "EndpointSlice") {
            health.checked += 1;
            let Some(reason) = problem(object, &services) else { continue };
            let is_entry = matches!(kind(object), "Service" | "Ingress");
            health.unhealthy.push(Unhealthy {
                services: if is_entry { services.lacked_by(object) } else { Vec::new() },
                pods: is_workload(object).then(|| count_pods(object)),
                rolled_out: rolled_out(object),
                created: text(object, "/metadata/creationTimestamp").parse().ok(),
                is_final: kind(object) == "Job",
                workloads: services.workloads_behind(object),
                ..Unhealthy::new(name.clone(), reason)
            });
        }
        health.unhealthy.sort_by(|a, b| a.object.cmp(&b.object));
        health
    }

    /// Removes the objects that match one of these patterns.
    #[must_use]
    pub fn without(mut self, patterns: &[String]) -> Self {
        self.unhealthy.retain(|one| !patterns.iter().any(|it| glob::matches(it, &one.object)));
        self
    }
}

/// Returns a pod of these objects that is still starting.
pub async fn startup(api: &Api, objects: &[Unhealthy]) -> Result<Option<Startup>, ApiError> {
    let workloads: Vec<_> =
        objects.iter().filter(|one| one.pods.is_some()).map(Unhealthy::short_name).collect();
    startup::find_in_workloads(api, &workloads, &Query::default().with("resourceVersion", "0"))
        .await
}

fn is_workload(object: &Json) -> bool {
    matches!(kind(object), "DaemonSet" | "Deployment" | "StatefulSet")
}

/// Corrects the status of a DaemonSet for this number of dead nodes. Their pods never become ready, and stop its rollouts.
fn leave_out_nodes(set: &mut Json, dead: i64) {
    if dead > 0 {
        let wanted = (wanted_pods(set) - dead).max(count_pods(set).ready);
        set["status"]["desiredNumberScheduled"] = wanted.into();
        set["status"]["updatedNumberScheduled"] = wanted.into();
    }
}

fn wanted_pods(workload: &Json) -> i64 {
    match kind(workload) {
        "DaemonSet" => workload["status"]["desiredNumberScheduled"].as_i64().unwrap_or(0),
        "Job" => workload["status"]["active"].as_i64().unwrap_or(0),
        _ => workload["spec"]["replicas"].as_i64().unwrap_or(1),
    }
}

fn problem(object: &Json, services: &Services) -> Option<String> {
    let namespace = text(object, "/metadata/namespace");
    let condition = |kind: &str| {
        list(object, "/status/conditions").find(|condition| text(condition, "/type") == kind)
    };
    match kind(object) {
        "Deployment" | "StatefulSet" | "DaemonSet" => {
            let is_ready = ExpectedState::default().is_met(object) && !has_outdated_pods(object);
            (!is_ready).then(|| replicas(object))
        }
        "Job" => condition("Failed")
            .filter(|failed| text(failed, "/status") == "True")
            .filter(|_| {
                object
                    .pointer("/metadata/labels")
                    .is_none_or(|all| all.get(UPGRADE_LABEL).is_none())
            })
            .map(|failed| format!("it failed: {}", text(failed, "/reason"))),
        "PersistentVolumeClaim" => {
            let phase = text(object, "/status/phase");
            (phase != "Bound").then(|| format!("it is {phase}, not Bound"))
        }
        "APIService" => condition("Available")
            .filter(|available| text(available, "/status") != "True")
            .map(|available| format!("it is not available: {}", text(available, "/message"))),
        "Service" => {
            let selects = object.pointer("/spec/selector").is_some_and(Json::is_object);
            let key = (namespace, text(object, "/metadata/name"));
            let is_down = services.problem(key).is_some() && !services.is_idle(key);
            (selects && is_down).then(|| "it has no ready pod".to_owned())
        }
        "Ingress" => services::used_by(object)
            .into_iter()
            .filter(|service| !services.is_idle(*service))
            .find_map(|service| services.problem(service)),
        "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => {
            services::used_by(object).into_iter().find_map(|service| services.problem(service))
        }
        _ => None,
    }
}

/// Returns whether a Deployment is about to replace its pods. At the beginning of a rollout, its status still counts the
/// old ones as available.
fn has_outdated_pods(object: &Json) -> bool {
    let updated = object["status"]["updatedReplicas"].as_i64().unwrap_or(0);
    kind(object) == "Deployment"
        && object["spec"]["paused"] != true
        && updated < wanted_pods(object)
}

/// Returns on how many nodes the change of a DaemonSet has at least arrived, if others still lack it.
fn rolled_out(object: &Json) -> Option<i64> {
    let number = |name: &str| object.pointer(&format!("/status/{name}")).and_then(Json::as_i64);
    let wanted = number("desiredNumberScheduled").filter(|_| kind(object) == "DaemonSet")?;
    let updated = number("updatedNumberScheduled").unwrap_or(0);
    (updated < wanted).then(|| updated - (wanted - number("numberReady").unwrap_or(0)))
}

fn count_pods(workload: &Json) -> Pods {
    let ready = if kind(workload) == "DaemonSet" { "numberReady" } else { "readyReplicas" };
    Pods { ready: workload["status"][ready].as_i64().unwrap_or(0), wanted: wanted_pods(workload) }
}

/// Returns `NAMESPACE/NAME`.
fn short_name(object: &Json) -> String {
    format!("{}/{}", text(object, "/metadata/namespace"), text(object, "/metadata/name"))
}

/// Describes how far a workload is rolled out.
fn replicas(object: &Json) -> String {
    let Pods { ready, wanted } = count_pods(object);
    match ready >= wanted {
        true => "its last change is not rolled out".to_owned(),
        false => format!("{ready} of {wanted} pods are ready"),
    }
}

fn kind(object: &Json) -> &str {
    text(object, "/kind")
}

fn text<'a>(object: &'a Json, pointer: &str) -> &'a str {
    object.pointer(pointer).and_then(Json::as_str).unwrap_or_default()
}

fn list<'a>(object: &'a Json, pointer: &str) -> impl Iterator<Item = &'a Json> {
    object.pointer(pointer).and_then(Json::as_array).into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn health(objects: Vec<Json>) -> Health {
        let named = |mut object: Json| {
            object["metadata"]["namespace"] = "shop".into();
            (format!("{}/{}", kind(&object), text(&object, "/metadata/name")), object)
        };
        let objects: Vec<_> = objects.into_iter().map(named).collect();
        Health::from_objects(&objects, "2026-01-02T00:00:00Z".parse().expect("a time"))
    }

    fn service(name: &str) -> Json {
        json!({"kind": "Service", "metadata": {"name": name}, "spec": {"selector": {"app": name}}})
    }

    fn slice(service: &str, ready: bool) -> Json {
        json!({"kind": "EndpointSlice", "endpoints": [{"conditions": {"ready": ready}}],
            "metadata": {"name": "x", "labels": {"kubernetes.io/service-name": service}}})
    }

    #[test]
    fn service_is_healthy_with_a_ready_pod_and_so_is_what_uses_it() {
        let webhook = |service: &str| {
            json!({"kind": "ValidatingWebhookConfiguration", "metadata": {"name": service},
                "webhooks": [{"clientConfig": {"service": {"namespace": "shop", "name": service}}}]})
        };
        let ingress = json!({"kind": "Ingress", "metadata": {"name": "web"}, "spec": {"rules": [
            {"http": {"paths": [{"backend": {"service": {"name": "a"}}}, {"backend": {"service": {"name": "b"}}}]}}]}});
        let found = health(vec![
            service("a"),
            slice("a", true),
            service("b"),
            slice("b", false),
            webhook("a"),
            webhook("c"),
            ingress,
        ]);
        let found: Vec<_> =
            found.unhealthy.iter().map(|one| (one.object.as_str(), one.reason.as_str())).collect();
        assert_eq!(
            found,
            [
                ("Ingress/web", "its Service shop/b has no ready pod"),
                ("Service/b", "it has no ready pod"),
                ("ValidatingWebhookConfiguration/c", "its Service shop/c does not exist"),
            ]
        );
    }

    #[test]
    fn service_and_ingress_are_healthy_when_scaled_to_zero() {
        let workload = |name: &str, app: &str, replicas: i64| {
            json!({"kind": "Deployment", "metadata": {"name": name},
                "spec": {"replicas": replicas, "template": {"metadata": {"labels": {"app": app}}}},
                "status": {"replicas": replicas, "updatedReplicas": replicas, "availableReplicas": replicas}})
        };
        let ingress = json!({"kind": "Ingress", "metadata": {"name": "web"},
            "spec": {"defaultBackend": {"service": {"name": "a"}}}});
        let workloads = [workload("a", "a", 0), workload("old", "b", 0), workload("new", "b", 1)];
        let found = health([&workloads[..], &["a", "b", "c"].map(service), &[ingress]].concat());
        let found: Vec<_> = found.unhealthy.iter().map(|one| one.object.as_str()).collect();
        assert_eq!(found, ["Service/b", "Service/c"]);
    }

    #[test]
    fn workloads_claims_jobs_and_apis_have_reasons() {
        let found = health(vec![
            json!({"kind": "Deployment", "metadata": {"name": "app"}, "spec": {"replicas": 3}, "status": {"readyReplicas": 1}}),
            json!({"kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "status": {"phase": "Lost"}}),
            json!({"kind": "Job", "metadata": {"name": "copy"},
                "status": {"conditions": [{"type": "Failed", "status": "True", "reason": "BackoffLimitExceeded"}]}}),
            json!({"kind": "Job", "metadata": {"name": "own", "labels": {UPGRADE_LABEL: "prod"}},
                "status": {"conditions": [{"type": "Failed", "status": "True"}]}}),
            json!({"kind": "APIService", "metadata": {"name": "v1.x"},
                "status": {"conditions": [{"type": "Available", "status": "False", "message": "no response"}]}}),
        ]);
        let reasons: Vec<_> = found.unhealthy.iter().map(|one| one.reason.as_str()).collect();
        assert_eq!(
            reasons,
            [
                "it is not available: no response",
                "1 of 3 pods are ready",
                "it failed: BackoffLimitExceeded",
                "it is Lost, not Bound",
            ]
        );
    }

    #[test]
    fn deployment_with_only_old_pods_is_unhealthy_unless_it_is_paused() {
        let reason = |paused: bool| {
            let object = json!({"kind": "Deployment", "metadata": {"name": "app", "generation": 2},
                "spec": {"replicas": 3, "paused": paused},
                "status": {"observedGeneration": 2, "replicas": 3, "readyReplicas": 3, "availableReplicas": 3}});
            health(vec![object]).unhealthy.pop().map(|one| one.reason)
        };

        assert_eq!(reason(false).as_deref(), Some("its last change is not rolled out"));
        assert_eq!(reason(true), None);
    }

    #[test]
    fn daemonset_tells_on_how_many_nodes_its_change_works() {
        let status = |updated: i64, ready: i64| {
            let object = json!({"kind": "DaemonSet", "metadata": {"name": "proxy", "generation": 2}, "status":
                {"desiredNumberScheduled": 5, "updatedNumberScheduled": updated, "numberReady": ready}});
            health(vec![object]).unhealthy.first().and_then(|one| one.rolled_out)
        };
        assert_eq!(
            [(1, 4), (2, 4), (2, 5)].map(|(updated, ready)| status(updated, ready)),
            [0, 1, 2].map(Some)
        );
        assert_eq!(status(5, 4), None, "only a pod is missing");
    }

    #[test]
    fn only_objects_that_were_healthy_before_are_broken() {
        let claim = |name: &str, created: &str| {
            json!({"kind": "PersistentVolumeClaim", "status": {"phase": "Pending"},
                "metadata": {"name": name, "creationTimestamp": created}})
        };
        let old = "2026-01-01T00:00:00Z";
        let before = health(vec![claim("a", old)]);
        let after =
            health(vec![claim("a", old), claim("b", old), claim("c", "2026-01-03T00:00:00Z")]);
        let broken = after.broken_since(&before);
        assert_eq!(broken.len(), 1, "{broken:?}");
        assert_eq!(broken[0].object, "PersistentVolumeClaim/b");
    }
}
