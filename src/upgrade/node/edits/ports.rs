//! The ports of a component's container. Each is a value of its own, identified by its number and protocol.
//!
//! From 1.34 on, kubeadm gives the ports of probes a name. Documents have neither these ports nor the names, so that they
//! are the same for all versions.

use std::fmt;

use serde_json::{Map, Value as Json, json};

pub(super) const PORTS: &str = "ports";
pub(super) const PROBES: [&str; 3] = ["livenessProbe", "readinessProbe", "startupProbe"];
/// Names of the ports that kubeadm declares for probes.
const OF_KUBEADM: [&str; 3] = ["liveness-probe", "probe-port", "readiness-probe"];
const TCP: &str = "TCP";

/// The identity of a port, written as `53/UDP`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Port<'a> {
    pub number: u64,
    protocol: &'a str,
}

impl<'a> Port<'a> {
    pub(super) fn parse(key: &'a str) -> Option<Self> {
        let (number, protocol) = key.split_once('/')?;
        Some(Self { number: number.parse().ok()?, protocol })
    }

    pub(super) fn from_entry(entry: &'a Json) -> Option<Self> {
        let protocol = entry["protocol"].as_str().unwrap_or(TCP);
        Some(Self { number: entry["containerPort"].as_u64()?, protocol })
    }

    /// Adds, replaces or removes the port in a container's list. Those of kubeadm's probes stay.
    pub(super) fn set(self, list: &mut Vec<Json>, value: Option<&Json>) {
        let is_same = |entry: &Json| Port::from_entry(entry) == Some(self) && !is_of_kubeadm(entry);
        match (list.iter().position(is_same), value) {
            (Some(index), Some(value)) => list[index] = value.clone(),
            (Some(index), None) => drop(list.remove(index)),
            (None, value) => list.extend(value.cloned()),
        }
    }
}

impl fmt::Display for Port<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.protocol)
    }
}

/// Gives the probes of a container the numbers of their ports, and turns its list of ports into a map.
pub(super) fn normalize(container: &mut Json) {
    let list = container[PORTS].as_array().cloned().unwrap_or_default();
    for probe in PROBES {
        if let Some(port) = container.pointer_mut(&format!("/{probe}/httpGet/port"))
            && let Some(named) = list.iter().find(|entry| entry["name"] == *port)
        {
            *port = named["containerPort"].clone();
        }
    }

    if let Some(container) = container.as_object_mut() {
        container.insert(PORTS.to_owned(), Json::Object(by_key(&list)));
    }
}

/// Returns the entries of a list of ports by their identity, without those of kubeadm's probes.
pub(super) fn by_key(list: &[Json]) -> Map<String, Json> {
    let keyed = list.iter().filter(|entry| !is_of_kubeadm(entry)).filter_map(|entry| {
        let mut fields = entry.as_object()?.clone();
        fields.retain(|key, value| key != "protocol" || *value != json!(TCP));
        Some((Port::from_entry(entry)?.to_string(), Json::Object(fields)))
    });
    keyed.collect()
}

/// Returns a probe of a normalized container that names a port which does not exist, with that name. The kubelet would
/// never report such a container as ready.
pub(super) fn probe_without_port(container: &Json) -> Option<(&'static str, &str)> {
    PROBES
        .into_iter()
        .find_map(|probe| Some((probe, container[probe]["httpGet"]["port"].as_str()?)))
}

fn is_of_kubeadm(entry: &Json) -> bool {
    OF_KUBEADM.iter().any(|name| entry["name"] == *name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn normalized(ports: &Json, probed: &Json) -> Json {
        let mut container = json!({"ports": ports, "livenessProbe": {"httpGet": {"port": probed}}});
        normalize(&mut container);
        container
    }

    #[test]
    fn named_port_of_a_probe_equals_its_number() {
        let declared = json!([{"name": "probe-port", "containerPort": 2381, "protocol": "TCP"}]);

        assert_eq!(
            normalized(&declared, &json!("probe-port")),
            normalized(&json!([]), &json!(2381))
        );
    }

    #[test]
    fn probe_is_found_when_its_port_was_renamed() {
        let renamed = json!([{"name": "metrics", "containerPort": 2381}]);

        let broken = normalized(&renamed, &json!("probe-port"));

        assert_eq!(probe_without_port(&broken), Some(("livenessProbe", "probe-port")));
        assert_eq!(probe_without_port(&normalized(&renamed, &json!("metrics"))), None);
    }

    #[test]
    fn port_is_set_by_its_number_and_protocol() {
        let udp = json!({"name": "dns", "containerPort": 53, "protocol": "UDP"});
        let probed = json!({"name": "liveness-probe", "containerPort": 8080});
        let mut list = vec![udp.clone(), json!({"containerPort": 53}), probed.clone()];
        let (tcp, health) =
            (json!({"containerPort": 53, "hostPort": 53}), json!({"containerPort": 8080}));

        for entry in [&tcp, &health] {
            Port::from_entry(entry).expect("a port").set(&mut list, Some(entry));
        }

        assert_eq!(list, [udp, tcp, probed, health]);
    }
}
