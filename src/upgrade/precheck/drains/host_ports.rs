//! Ports that move to the address of another node with their pods.

use std::collections::{BTreeMap, BTreeSet};

use super::evicted::drained_pods;
use super::pinning;
use super::scheduling::Scheduler;
use crate::kubernetes::Pod;
use crate::upgrade::precheck::finding::{Finding, Id, few};
use crate::upgrade::precheck::input::{Cluster, World};

pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let scheduler = Scheduler::new(cluster);
    let mut moving: BTreeMap<String, Vec<&Pod>> = BTreeMap::new();
    for pod in drained_pods(world, cluster) {
        if !ports(cluster, pod).is_empty()
            && !scheduler.destinations(pod).is_empty()
            && let Some(workload) = pod.workload()
        {
            moving.entry(workload).or_default().push(pod);
        }
    }

    let findings = moving.into_iter().map(|(workload, pods)| {
        let evidence = format!(
            "its host port {} will move from {} to the address of another node",
            few(ports(cluster, pods[0]).iter().map(u16::to_string)),
            few(pods.iter().map(|pod| &pod.spec.node_name))
        );
        let remedy = pinning::for_workload(cluster, pods[0])
            .unwrap_or_else(|| "run it as a DaemonSet, or behind a load balancer".to_owned());
        if !serves_web(pods[0]) || !is_only_pod(cluster, pods[0]) {
            let fix = format!("if clients use that address, {remedy}");
            return Finding::warning(Id::HostPortMoves, workload, evidence).fix(fix);
        }

        let finding = Finding::loss(Id::HostPortMoves, workload, evidence);
        let fix = format!("accept the move with {}, or {remedy}", finding.option());
        finding.fix(fix)
    });
    findings.collect()
}

/// Returns whether a pod keeps running on port 80 or 443 of its node, to which DNS records often lead.
pub(super) fn serves_web(pod: &Pod) -> bool {
    pod.is_long_lived() && pod.host_ports().any(|port| matches!(port, 80 | 443))
}

/// Returns whether the workload of a pod neither has nor wants another one.
fn is_only_pod(cluster: &Cluster, pod: &Pod) -> bool {
    let workload = pod.workload();
    let running = cluster.pods.iter().filter(|other| serves_web(other) && !other.is_finished());
    let replicas = cluster.controllers.topmost(pod).and_then(|(_, replicas)| replicas);
    replicas <= Some(1) && running.filter(|other| other.workload() == workload).count() == 1
}

/// Returns the ports of a pod that clients may reach by its node's address.
fn ports(cluster: &Cluster, pod: &Pod) -> BTreeSet<u16> {
    // In the host's network, each port is a host port, also one that only the clients of a Service use.
    let is_behind_service = |port: &u16| {
        let services = cluster.services.selecting(pod);
        pod.has_host_network()
            && !matches!(port, 80 | 443)
            && services.iter().any(|service| !service.is_external() && service.has_port(*port))
    };
    pod.client_ports().filter(|port| !is_behind_service(port)).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;
    use crate::kubernetes::service::Services;
    use crate::upgrade::precheck::testing::{cluster, node, part, pod, typed, world};

    /// Returns the fix for a pod in the host's network, whose Service has the port 5473.
    fn fix(namespace: &str, port: &Json) -> Option<String> {
        let mut pod = pod("a", "w1");
        pod["metadata"]["namespace"] = json!(namespace);
        pod["spec"]["hostNetwork"] = json!(true);
        pod["spec"]["containers"] = json!([{"ports": [port]}]);
        let spec = json!({"selector": {"app": "app"}, "ports": [{"port": 5473}]});
        let cluster = Cluster {
            nodes: vec![node("w1", "v1.20.2"), node("w2", "v1.20.2")],
            pods: vec![typed(&pod)],
            services: Services::new(vec![part(
                json!({"metadata": {"namespace": namespace}, "spec": spec}),
            )]),
            ..cluster()
        };
        check(&world("1.21.2", &[], &["w1", "w2"]), &cluster).pop().map(|finding| finding.fix)
    }

    #[test]
    fn only_ports_for_clients_of_the_node_are_reported() {
        assert!(
            fix("default", &json!({"name": "mqtt", "hostPort": 1883}))
                .is_some_and(|fix| fix.contains("pin"))
        );
        assert_eq!(fix("default", &json!({"name": "http-metrics", "hostPort": 9963})), None);
        assert_eq!(fix("default", &json!({"hostPort": 5473})), None);
        assert_eq!(fix("calico-system", &json!({"hostPort": 1883})), None);
    }

    #[test]
    fn only_the_single_pod_on_a_web_port_is_an_error() {
        let stops = |port: u16, pods: &[&str]| {
            let on_node = |name: &&str| {
                let mut pod = pod(name, name);
                pod["spec"]["containers"] = json!([{"ports": [{"hostPort": port}]}]);
                typed(&pod)
            };
            let cluster = Cluster {
                nodes: ["w1", "w2", "w3"].map(|name| node(name, "v1.20.2")).into(),
                pods: pods.iter().map(on_node).collect(),
                ..cluster()
            };
            check(&world("1.21.2", &[], &["w1", "w2", "w3"]), &cluster)[0].stops()
        };

        assert!(stops(80, &["w1"]) && stops(443, &["w1"]));
        assert!(!stops(443, &["w1", "w2"]) && !stops(1883, &["w1"]));
    }

    #[test]
    fn ingress_of_the_system_is_reported_but_not_pinned() {
        let fix =
            fix("kube-system", &json!({"name": "https", "hostPort": 443})).expect("a finding");

        assert!(!fix.contains("pin"), "{fix}");
    }
}
