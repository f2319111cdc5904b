//! The objects of a cluster that the witness reads.

use jiff::Timestamp;
use serde_json::Value as Json;

/// The kinds for `kubectl get`. Unlike EndpointSlices, Endpoints are the same in all versions.
pub(super) const KINDS: &str = "nodes,leases,pods,services,endpoints";

/// The objects of all namespaces at one time.
pub(super) struct Objects {
    /// The time just before they were read.
    pub time: Timestamp,
    pub list: Json,
}

/// A TCP port of a Service that has to accept connections.
pub(super) struct Port {
    /// `NAMESPACE/NAME`.
    pub service: String,
    /// `ADDRESS/PORT`, as in bash's `/dev/tcp`.
    pub target: String,
    /// Whether a refusal counts as an answer: without a readiness probe, a ready pod need not listen.
    pub can_refuse: bool,
}

impl Objects {
    pub(super) fn with_kind(&self, kind: &'static str) -> impl Iterator<Item = &Json> {
        items(&self.list["items"]).filter(move |object| object["kind"] == kind)
    }

    pub(super) fn find(&self, kind: &'static str, name: &str) -> Option<&Json> {
        self.with_kind(kind).find(|object| full_name(object) == name)
    }

    /// Returns the pods that are meant to keep running.
    pub(super) fn lasting_pods(&self) -> impl Iterator<Item = &Json> {
        self.with_kind("Pod").filter(|pod| {
            pod["spec"]["restartPolicy"] == "Always"
                && pod["metadata"]["deletionTimestamp"].is_null()
                && !["Succeeded", "Failed"].contains(&text(&pod["status"]["phase"]))
        })
    }

    /// Returns the pods behind a Service, ready or not. Returns none if it has an endpoint that is not a pod of the cluster.
    pub(super) fn backends(&self, service: &Json) -> Vec<&Json> {
        let Some(selector) = service["spec"]["selector"].as_object() else {
            let pods = self
                .ready_addresses(service)
                .into_iter()
                .map(|address| self.lasting_pods().find(|pod| pod["status"]["podIP"] == address));
            return pods.collect::<Option<_>>().unwrap_or_default();
        };
        self.lasting_pods()
            .filter(|pod| pod["metadata"]["namespace"] == service["metadata"]["namespace"])
            .filter(|pod| {
                selector.iter().all(|(key, value)| pod["metadata"]["labels"][key] == *value)
            })
            .collect()
    }

    /// Returns the TCP ports of a Service. A headless Service and an ExternalName have none.
    pub(super) fn ports(&self, service: &Json) -> Vec<Port> {
        let address = text(&service["spec"]["clusterIP"]);
        if ["", "None"].contains(&address) {
            return Vec::new();
        }

        let has_probe = self.backends(service).iter().any(|pod| {
            items(&pod["spec"]["containers"])
                .any(|container| container["readinessProbe"].is_object())
        });
        let can_refuse = !has_probe && !self.ready_addresses(service).is_empty();
        items(&service["spec"]["ports"])
            .filter(|port| port["protocol"] == "TCP")
            .map(|port| Port {
                service: full_name(service),
                target: format!("{address}/{}", port["port"]),
                can_refuse,
            })
            .collect()
    }

    fn ready_addresses(&self, service: &Json) -> Vec<&str> {
        let endpoints = self.find("Endpoints", &full_name(service));
        let subsets = endpoints.into_iter().flat_map(|endpoints| items(&endpoints["subsets"]));
        subsets
            .flat_map(|subset| items(&subset["addresses"]))
            .map(|address| text(&address["ip"]))
            .collect()
    }
}

/// Returns the items of an array; none if the field is missing.
pub(super) fn items(array: &Json) -> impl Iterator<Item = &Json> {
    array.as_array().into_iter().flatten()
}

/// Returns a string; an empty one if the field is missing.
pub(super) fn text(string: &Json) -> &str {
    string.as_str().unwrap_or_default()
}

pub(super) fn time(string: &Json) -> Option<Timestamp> {
    text(string).parse().ok()
}

pub(super) fn name(object: &Json) -> &str {
    text(&object["metadata"]["name"])
}

/// Returns `NAMESPACE/NAME`.
pub(super) fn full_name(object: &Json) -> String {
    format!("{}/{}", text(&object["metadata"]["namespace"]), name(object))
}
