//! Health of everything that applications consist of: workloads, Services, volumes, webhooks, APIs.

mod summary;

use std::collections::{BTreeMap, BTreeSet};

use futures::future::try_join_all;
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::catalog::Catalog;
use super::ready::ExpectedState;
use super::{Api, ApiError, CollectionPath, selector};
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

/// Kinds of workloads, with their plural names.
const WORKLOADS: [(&str, &str); 3] =
    [("DaemonSet", "daemonsets"), ("Deployment", "deployments"), ("StatefulSet", "statefulsets")];

/// Label of the Jobs that run this program. They end as failed when their node is drained, and others continue
/// their work.
pub const UPGRADE_LABEL: &str = "kup-play.dev/upgrade";

/// An object that does not work, and the reason.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Unhealthy {
    /// `NAMESPACE/KIND.GROUP/NAME`
    pub object: String,
    pub reason: String,
    /// Number of nodes that have a ready pod of the last change, while a DaemonSet is rolled out.
    #[serde(skip)]
    pub rolled_out: Option<i64>,
}

impl Unhealthy {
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
    /// Each `object` that is not healthy, with the `reason`.
    #[schemars(with = "Vec<BTreeMap<String, String>>")]
    pub unhealthy: Vec<Unhealthy>,
    /// Time at which each unhealthy object was created.
    #[serde(skip)]
    created: BTreeMap<String, String>,
}

impl Health {
    /// Returns the health at a time when these objects did not work.
    pub fn with_unhealthy(at: &str, objects: &[String]) -> Self {
        let unhealthy = |object: &String| Unhealthy {
            object: object.clone(),
            reason: String::new(),
            rolled_out: None,
        };
        let unhealthy = objects.iter().map(unhealthy).collect();
        Self { at: at.to_owned(), unhealthy, ..Self::default() }
    }

    /// Reads all objects and checks them.
    pub async fn read(api: &Api) -> Result<Self, ApiError> {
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
        let objects: Vec<_> = try_join_all(lists).await?.into_iter().flatten().collect();
        Ok(Self::from_objects(&objects, Timestamp::now()))
    }

    fn from_objects(objects: &[(String, Json)], now: Timestamp) -> Self {
        let services = Services::new(objects);
        let mut health = Self { at: now.to_string(), ..Self::default() };
        for (name, object) in objects.iter().filter(|(_, object)| kind(object) != "EndpointSlice") {
            health.checked += 1;
            if let Some(reason) = problem(object, &services) {
                let created = text(object, "/metadata/creationTimestamp").to_owned();
                health.created.insert(name.clone(), created);
                let (object, rolled_out) = (name.clone(), rolled_out(object));
                health.unhealthy.push(Unhealthy { object, reason, rolled_out });
            }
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

    /// Returns the objects that existed and were healthy at an earlier time, and no longer are.
    pub fn broken_since(&self, before: &Self) -> Vec<Unhealthy> {
        let time = |text: &str| text.parse::<Timestamp>().ok();
        let known: BTreeSet<_> = before.unhealthy.iter().map(|one| &one.object).collect();
        let existed = |object: &String| {
            let created = self.created.get(object).and_then(|text| time(text));
            created.zip(time(&before.at)).is_none_or(|(created, before)| created <= before)
        };
        let is_broken = |one: &&Unhealthy| !known.contains(&one.object) && existed(&one.object);
        self.unhealthy.iter().filter(is_broken).cloned().collect()
    }
}

/// Services by namespace and name.
struct Services<'a> {
    known: BTreeSet<(&'a str, &'a str)>,
    /// Services with a ready pod.
    ready: BTreeSet<(&'a str, &'a str)>,
    /// Services without one, whose workloads are scaled to zero.
    idle: BTreeSet<(&'a str, &'a str)>,
}

impl<'a> Services<'a> {
    fn new(objects: &'a [(String, Json)]) -> Self {
        let of_kind = |wanted: &'static str| {
            objects.iter().map(|(_, object)| object).filter(move |object| kind(object) == wanted)
        };
        let key = |service: &'a Json| {
            (text(service, "/metadata/namespace"), text(service, "/metadata/name"))
        };
        // An endpoint without the condition counts as ready.
        let is_ready =
            |endpoint: &Json| endpoint.pointer("/conditions/ready") != Some(&false.into());
        let ready = of_kind("EndpointSlice")
            .filter(|slice| list(slice, "/endpoints").any(is_ready))
            .map(|slice| {
                let service = text(slice, "/metadata/labels/kubernetes.io~1service-name");
                (text(slice, "/metadata/namespace"), service)
            });
        let ready: BTreeSet<_> = ready.collect();
        let mut workloads: BTreeMap<&str, Vec<&Json>> = BTreeMap::new();
        for workload in WORKLOADS.iter().flat_map(|(kind, _)| of_kind(kind)) {
            workloads.entry(text(workload, "/metadata/namespace")).or_default().push(workload);
        }
        let idle = of_kind("Service").filter(|service| {
            let near = workloads.get(key(service).0).into_iter().flatten().copied();
            !ready.contains(&key(service)) && is_idle(service, near)
        });
        Self { known: of_kind("Service").map(key).collect(), idle: idle.map(key).collect(), ready }
    }

    /// Returns the reason why a Service that something depends on does not answer.
    fn problem(&self, namespace: &str, name: &str) -> Option<String> {
        let key = (namespace, name);
        match (self.known.contains(&key), self.ready.contains(&key)) {
            (false, _) => Some(format!("its Service {namespace}/{name} does not exist")),
            (true, false) => Some(format!("its Service {namespace}/{name} has no ready pod")),
            (true, true) => None,
        }
    }
}

/// Returns whether the workloads that a Service selects, of those in its namespace, want no pods.
fn is_idle<'a>(service: &Json, workloads: impl Iterator<Item = &'a Json>) -> bool {
    let selector = json!({"matchLabels": service["spec"]["selector"]});
    let is_selected =
        |it: &&Json| selector::matches(&selector, &it["spec"]["template"]["metadata"]["labels"]);
    let mut selected = workloads.filter(is_selected).peekable();
    selected.peek().is_some() && selected.all(|workload| wanted_pods(workload) == 0)
}

/// Returns whether a Service, given as `NAMESPACE/NAME`, was deleted or scaled to zero.
pub(super) async fn wants_no_pods(api: &Api, service: &str) -> Result<bool, ApiError> {
    let (namespace, name) = service.split_once('/').unwrap_or_default();
    let path = CollectionPath::new("v1", Some(namespace), "services")?.object(name)?;
    let Some(service) = api.get_opt(&path).await? else { return Ok(true) };
    let mut workloads = Vec::new();
    for (kind, plural) in WORKLOADS {
        let path = CollectionPath::new("apps/v1", Some(namespace), plural)?;
        workloads.extend(summary::list(api, &path, kind).await?);
    }
    Ok(is_idle(&service, workloads.iter()))
}

fn wanted_pods(workload: &Json) -> i64 {
    match kind(workload) {
        "DaemonSet" => workload["status"]["desiredNumberScheduled"].as_i64().unwrap_or(0),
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
            (!ExpectedState::default().is_met(object)).then(|| replicas(object))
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
            let is_down = !services.ready.contains(&key) && !services.idle.contains(&key);
            (selects && is_down).then(|| "it has no ready pod".to_owned())
        }
        "Ingress" => {
            let paths = list(object, "/spec/rules").flat_map(|rule| list(rule, "/http/paths"));
            let backends = paths.filter_map(|path| path.get("backend"));
            let backends = backends.chain(object.pointer("/spec/defaultBackend"));
            let names = backends.map(|backend| match text(backend, "/service/name") {
                "" => text(backend, "/serviceName"),
                name => name,
            });
            names
                .filter(|name| !name.is_empty() && !services.idle.contains(&(namespace, name)))
                .find_map(|name| services.problem(namespace, name))
        }
        "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => {
            let called =
                list(object, "/webhooks").filter_map(|hook| hook.pointer("/clientConfig/service"));
            called
                .map(|service| (text(service, "/namespace"), text(service, "/name")))
                .find_map(|(namespace, name)| services.problem(namespace, name))
        }
        _ => None,
    }
}

/// Returns on how many nodes the change of a DaemonSet has at least arrived, if others still lack it.
fn rolled_out(object: &Json) -> Option<i64> {
    let number = |name: &str| object.pointer(&format!("/status/{name}")).and_then(Json::as_i64);
    let wanted = number("desiredNumberScheduled").filter(|_| kind(object) == "DaemonSet")?;
    let updated = number("updatedNumberScheduled").unwrap_or(0);
    (updated < wanted).then(|| updated - (wanted - number("numberReady").unwrap_or(0)))
}

/// Describes how far a workload is rolled out.
fn replicas(object: &Json) -> String {
    let ready = if kind(object) == "DaemonSet" { "numberReady" } else { "readyReplicas" };
    let (ready, wanted) = (object["status"][ready].as_i64().unwrap_or(0), wanted_pods(object));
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
                "status": {"replicas": replicas, "availableReplicas": replicas}})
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
