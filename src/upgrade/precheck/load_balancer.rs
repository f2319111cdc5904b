//! The address at which kubelets reach several API servers: that of a load balancer, or of only one of them.

use std::collections::BTreeMap;

use super::finding::{Finding, Id, few};
use super::input::{Cluster, World};

/// Reports kubelets that are upgraded before all API servers: an older API server may respond to
/// them, which the version skew policy does not allow (kubernetes/kubernetes#127316).
pub(super) fn check(world: &World, cluster: &Cluster) -> Option<Finding> {
    if world.plan.control_planes.len() < 2 {
        return None;
    }
    let through: Vec<(&str, &str)> = world
        .facts()
        .filter(|(host, _)| world.plan.is_control_plane(host))
        .filter_map(|(host, facts)| Some((host, facts.kubelet_server.as_deref()?)))
        .filter(|(host, server)| {
            !is_own(cluster, host, server) && plane_at(world, cluster, server).is_none()
        })
        .collect();
    let (_, server) = through.first()?;
    let hosts = few(through.iter().map(|(host, _)| host));
    let evidence = format!(
        "the kubelets of {hosts} connect to {server}, where an API server that has not been \
         upgraded yet may respond"
    );
    Some(Finding::info(Id::KubeletThroughBalancer, "cluster", evidence).fix(
        "upgrade these kubelets after all API servers, as playbooks/upgrade-cp.yml does; or set \
         `server` in /etc/kubernetes/kubelet.conf of each control plane node to its own address, as \
         kubeadm does from v1.33 on",
    ))
}

/// Reports kubelets that lose the API while one of several control plane nodes is upgraded.
pub(super) fn single_servers(world: &World, cluster: &Cluster) -> Vec<Finding> {
    if world.plan.control_planes.len() < 2 {
        return Vec::new();
    }
    let mut by_server: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (host, facts) in world.facts() {
        by_server.entry(facts.kubelet_server.as_deref()).or_default().push(host);
    }

    let findings = by_server.into_iter().filter_map(|(server, mut hosts)| {
        let plane = plane_at(world, cluster, server?)?;
        hosts.retain(|host| *host != plane);
        let evidence = format!(
            "the kubelets of {} connect only to the API server of this node, and have no API while it restarts",
            few(&hosts)
        );
        let fix = "set `server` in their /etc/kubernetes/kubelet.conf to the load balancer, and restart them";
        (!hosts.is_empty()).then(|| Finding::warning(Id::KubeletSingleServer, plane, evidence).fix(fix))
    });
    findings.collect()
}

/// Returns the control plane node that has the address of a server.
fn plane_at<'a>(world: &World, cluster: &'a Cluster, server: &str) -> Option<&'a str> {
    let uri = server.parse::<http::Uri>().ok()?;
    let address = uri.host()?.trim_matches(['[', ']']);
    let mut planes = cluster.nodes.iter().filter(|node| world.plan.is_control_plane(node.name()));
    Some(planes.find(|node| node.has_address(address))?.name())
}

/// Returns true if the API server's address belongs to the node itself.
fn is_own(cluster: &Cluster, host: &str, server: &str) -> bool {
    let Ok(uri) = server.parse::<http::Uri>() else { return false };
    let address = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    let node = cluster.nodes.iter().find(|node| node.name() == host);
    matches!(address, "localhost" | "127.0.0.1" | "::1")
        || node.is_some_and(|node| node.has_address(address))
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::upgrade::precheck::testing::{cluster, internal, node, world_with};
    use kup_node::precheck_host::Facts;

    fn kubelet_facts(server: &str) -> Facts {
        Facts { kubelet_server: Some(server.to_owned()), ..Facts::default() }
    }

    fn three(servers: [&str; 3]) -> Option<Finding> {
        let mut cluster = cluster();
        cluster.nodes = ["a", "b", "c"].map(|name| node(name, "v1.30.1")).to_vec();
        for (number, node) in cluster.nodes.iter_mut().enumerate() {
            let address = format!("10.0.0.{}", number + 1);
            node.status.addresses = vec![internal(&address)];
        }
        let [a, b, c] = servers.map(kubelet_facts);
        let world = world_with("1.31.0", vec![("a", a), ("b", b), ("c", c)]);
        check(&world, &cluster).or(single_servers(&world, &cluster).pop())
    }

    const OWN: [&str; 3] =
        ["https://10.0.0.1:6443", "https://127.0.0.1:6443", "https://10.0.0.3:6443"];

    #[test]
    fn no_finding_when_kubelets_use_their_own_apiserver() {
        assert_eq!(three(OWN), None);
    }

    #[test]
    fn kubelets_behind_load_balancer_are_listed() {
        let found = three(["https://lb.example:6443", OWN[1], "https://lb.example:6443"]);
        let found = found.expect("a finding");
        assert!(found.evidence.contains("a, c connect to https://lb.example:6443"), "{found:?}");
    }

    #[test]
    fn kubelets_with_another_nodes_address_depend_on_it() {
        let found = three([OWN[0]; 3]).expect("a finding");
        assert_eq!((found.id, found.object.as_str()), (Id::KubeletSingleServer, "a"));
        assert!(found.evidence.contains("kubelets of b, c connect"), "{found:?}");
    }

    #[test]
    fn no_finding_when_there_is_one_control_plane() {
        let one = world_with("1.31.0", vec![("a", kubelet_facts("https://lb.example:6443"))]);
        assert_eq!(check(&one, &cluster()), None);
    }
}
