//! Services, the workloads behind them, and the objects that depend on them.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};

use super::{kind, list, short_name, summary, text, wanted_pods};
use crate::{Api, ApiError, CollectionPath, selector};

/// Kinds of workloads, with their API versions and plural names.
const WORKLOADS: [(&str, &str, &str); 4] = [
    ("DaemonSet", "apps/v1", "daemonsets"),
    ("Deployment", "apps/v1", "deployments"),
    ("Job", "batch/v1", "jobs"),
    ("StatefulSet", "apps/v1", "statefulsets"),
];

/// Namespace and name of a Service.
type Key<'a> = (&'a str, &'a str);

/// The Services of a cluster.
pub(super) struct Services<'a> {
    known: BTreeMap<Key<'a>, &'a Json>,
    /// By namespace.
    workloads: BTreeMap<&'a str, Vec<&'a Json>>,
    /// Services without a ready pod, each with the workloads that it selects.
    down: BTreeMap<Key<'a>, Vec<&'a Json>>,
}

impl<'a> Services<'a> {
    pub(super) fn new(objects: &'a [(String, Json)]) -> Self {
        let of_kind = |wanted: &'static str| {
            objects.iter().map(|(_, object)| object).filter(move |object| kind(object) == wanted)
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
        for workload in WORKLOADS.iter().flat_map(|(kind, ..)| of_kind(kind)) {
            workloads.entry(text(workload, "/metadata/namespace")).or_default().push(workload);
        }
        let down =
            of_kind("Service").filter(|service| !ready.contains(&key(service))).map(|service| {
                let near = workloads.get(key(service).0).into_iter().flatten().copied();
                (key(service), selected(service, near))
            });
        let known = of_kind("Service").map(|service| (key(service), service)).collect();
        Self { known, down: down.collect(), workloads }
    }

    /// Returns the Services that select a workload, as `NAMESPACE/NAME`.
    pub(super) fn with_workloads(&self) -> BTreeSet<String> {
        let selecting = self.known.iter().filter(|((namespace, _), service)| {
            let near = self.workloads.get(namespace).into_iter().flatten().copied();
            service.pointer("/spec/selector").is_some() && !selected(service, near).is_empty()
        });
        selecting.map(|(_, service)| short_name(service)).collect()
    }

    /// Returns the Services of an object that do not answer, as `NAMESPACE/NAME`.
    pub(super) fn lacked_by(&self, object: &'a Json) -> Vec<String> {
        let lacking =
            used_by(object).into_iter().filter(|service| self.problem(*service).is_some());
        lacking.map(|(namespace, name)| format!("{namespace}/{name}")).collect()
    }

    /// Returns whether a Service has no ready pod because its workloads want none.
    pub(super) fn is_idle(&self, service: Key<'a>) -> bool {
        self.down.get(&service).is_some_and(|workloads| are_idle(workloads))
    }

    /// Returns the reason why a Service that something depends on does not answer.
    pub(super) fn problem(&self, service: Key<'a>) -> Option<String> {
        let (namespace, name) = service;
        match (self.known.contains_key(&service), self.down.contains_key(&service)) {
            (false, _) => Some(format!("its Service {namespace}/{name} does not exist")),
            (true, true) => Some(format!("its Service {namespace}/{name} has no ready pod")),
            (true, false) => None,
        }
    }

    /// Returns the workloads that owe pods to the Services of an object, each with its number of replicas.
    pub(super) fn workloads_behind(&self, object: &'a Json) -> BTreeMap<String, i64> {
        let services = used_by(object).into_iter();
        let workloads = services.filter_map(|service| self.down.get(&service)).flatten();
        let counted = workloads.map(|workload| (short_name(workload), wanted_pods(workload)));
        counted.filter(|(_, wanted)| *wanted > 0).collect()
    }
}

fn key(service: &Json) -> Key<'_> {
    (text(service, "/metadata/namespace"), text(service, "/metadata/name"))
}

/// Returns the Services without which an object does not work.
pub(super) fn used_by(object: &Json) -> Vec<Key<'_>> {
    let references: Vec<_> = match kind(object) {
        "Service" => return vec![key(object)],
        "Ingress" => return backends(object),
        "APIService" => object.pointer("/spec/service").into_iter().collect(),
        _ => list(object, "/webhooks")
            .filter_map(|hook| hook.pointer("/clientConfig/service"))
            .collect(),
    };
    references
        .into_iter()
        .map(|service| (text(service, "/namespace"), text(service, "/name")))
        .collect()
}

fn backends(ingress: &Json) -> Vec<Key<'_>> {
    let paths = list(ingress, "/spec/rules").flat_map(|rule| list(rule, "/http/paths"));
    let backends = paths.filter_map(|path| path.get("backend"));
    let backends = backends.chain(ingress.pointer("/spec/defaultBackend"));
    let names = backends.map(|backend| match text(backend, "/service/name") {
        "" => text(backend, "/serviceName"),
        name => name,
    });
    names.filter(|name| !name.is_empty()).map(|name| (key(ingress).0, name)).collect()
}

/// Returns the workloads that a Service selects, of those in its namespace.
fn selected<'a>(service: &Json, workloads: impl Iterator<Item = &'a Json>) -> Vec<&'a Json> {
    let selector = json!({"matchLabels": service["spec"]["selector"]});
    let is_selected = |workload: &&Json| {
        selector::matches(&selector, &workload["spec"]["template"]["metadata"]["labels"])
    };
    workloads.filter(is_selected).collect()
}

fn are_idle(workloads: &[&Json]) -> bool {
    !workloads.is_empty() && workloads.iter().all(|workload| wanted_pods(workload) == 0)
}

/// Returns whether a Service, given as `NAMESPACE/NAME`, was deleted or scaled to zero, or goes with its namespace.
pub(crate) async fn wants_no_pods(api: &Api, service: &str) -> Result<bool, ApiError> {
    let (namespace, name) = service.split_once('/').unwrap_or_default();
    let path = CollectionPath::new("v1", Some(namespace), "services")?.object(name)?;
    let Some(service) = api.get_opt(&path).await? else { return Ok(true) };
    let path = CollectionPath::new("v1", None, "namespaces")?.object(namespace)?;
    if api.get(&path).await.is_ok_and(|namespace| namespace["status"]["phase"] == "Terminating") {
        return Ok(true);
    }

    let mut workloads = Vec::new();
    for (kind, version, plural) in WORKLOADS {
        let path = CollectionPath::new(version, Some(namespace), plural)?;
        workloads.extend(summary::list(api, &path, kind).await?);
    }
    Ok(are_idle(&selected(&service, workloads.iter())))
}
