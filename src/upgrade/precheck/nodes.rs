//! Nodes: their health, and differences between the cluster and the inventory.

use super::finding::NAMED;
use super::finding::{Finding, Id, few};
use super::input::{Cluster, Host, LeftOut, World};
use super::losses;
use crate::actions::Context;
use crate::kubernetes::{Node, Pod};
use crate::upgrade::cluster::ClusterContext;
use crate::upgrade::cluster::membership::Departure;
use kup_node::layout;

/// Conditions that indicate a problem if they are true.
const PRESSURES: [&str; 4] =
    ["DiskPressure", "MemoryPressure", "PIDPressure", "NetworkUnavailable"];

pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let mut found = Vec::new();
    let plan = &world.plan;
    for host in plan.control_planes.iter().chain(&plan.workers) {
        if !cluster.nodes.iter().any(|node| node.name() == host) {
            found.push(missing(world, cluster, host).error_if(!plan.leaves_out_worker(host)));
        }
    }
    found.extend(
        world.facts().filter_map(|(name, facts)| mistaken(cluster, name, facts.node.as_deref()?)),
    );
    for node in &cluster.nodes {
        found.extend(node_findings(world, node));
    }
    offer_to_ignore_unlisted(cluster, &mut found);
    found.extend(cluster.pods.iter().filter_map(|pod| crashing_component(world, pod)));
    if let [only] = plan.control_planes.as_slice() {
        let evidence = "the API is unavailable while its only server restarts";
        found.push(
            Finding::info(Id::SingleControlPlane, only, evidence)
                .fix("choose a time at which the API may be unavailable for a minute"),
        );
    }
    found
}

/// Adds the options that accept the workers outside of the inventory. With the same fix, their findings are printed as one.
fn offer_to_ignore_unlisted(cluster: &Cluster, found: &mut [Finding]) {
    let is_worker = |name: &str| {
        cluster.nodes.iter().any(|node| node.name() == name && !node.is_control_plane())
    };
    let unlisted: Vec<_> = found
        .iter_mut()
        .filter(|finding| {
            finding.id == Id::NodeNotInInventory && finding.stops() && is_worker(&finding.object)
        })
        .collect();

    let options = match unlisted.len() > NAMED {
        true => format!("--ignore {}", Id::NodeNotInInventory),
        false => losses::options(unlisted.iter().map(|finding| &**finding)),
    };
    for finding in unlisted {
        finding.fix += &format!("; or leave it at its version with {options}");
    }
}

/// Retires the workers that do not answer and are not nodes any more. Returns whether there are any.
pub(super) fn retire_departed(context: &Context, world: &World) -> bool {
    let Ok(cluster) = &world.cluster else { return false };
    let session = &context.session;
    let before = session.hosts.retired();

    for worker in &world.plan.workers {
        let is_silent = matches!(world.hosts.get(worker), Some(Host::Unreachable(_)));
        if is_silent && cluster.nodes.iter().all(|node| node.name() != worker) {
            let host = world.plan.names.host(worker);
            context.clusters().membership.retire_unless_doubtful(session, host, &cluster.nodes);
        }
    }
    session.hosts.retired() != before
}

pub(super) fn departed(departure: &Departure) -> Finding {
    Finding::warning(
        Id::NodeMissing,
        &departure.host,
        "the host has left the cluster, and is left out",
    )
    .fix("remove it from the inventory")
}

/// Reports a static pod of the control plane that crash-loops. kubeadm would wait for it in vain.
fn crashing_component(world: &World, pod: &Pod) -> Option<Finding> {
    let is_crashing = pod.is_mirror() && pod.is_unstable(world.now) && !pod.is_ready();
    let (name, node) = (&pod.metadata.name, &pod.spec.node_name);
    let component = name.strip_suffix(node.as_str())?.strip_suffix('-')?;

    (is_crashing && layout::STATIC_PODS.contains(&component)).then(|| {
        Finding::error(Id::ControlPlaneUnstable, node, format!("{component} crash-loops"))
            .fix(format!("fix the cause in its log: kubectl -n kube-system logs --previous {name}"))
            .may_heal_if(true)
    })
}

fn missing(world: &World, cluster: &Cluster, host: &str) -> Finding {
    let address = world.plan.addresses.get(host).map_or(host, String::as_str);
    let same = cluster.nodes.iter().find(|node| node.has_address(address));
    let names = few(cluster.nodes.iter().map(Node::name));
    let (evidence, fix) = match same {
        Some(node) => (
            format!(
                "the cluster has no node with this name; {address} belongs to node {}",
                node.name()
            ),
            format!("name the host {} in the inventory, with ansible_host: {address}", node.name()),
        ),
        None => (
            format!("the cluster has no node with this name; its nodes are {names}"),
            "join the host to the cluster, or remove it from the inventory".to_owned(),
        ),
    };
    Finding::error(Id::NodeMissing, host, evidence).fix(fix)
}

/// Reports a host that has the name of another host's node, which would be drained in place of its own.
fn mistaken(cluster: &Cluster, name: &str, own: &str) -> Option<Finding> {
    let is_node = |name: &str| cluster.nodes.iter().any(|node| node.name() == name);
    (name != own && is_node(name) && is_node(own)).then(|| {
        Finding::error(
            Id::NodeMissing,
            name,
            format!("the host is node {own}, but has the name of another node"),
        )
        .fix(format!("correct its address in the inventory, or call it {own} there"))
    })
}

fn node_findings(world: &World, node: &Node) -> Vec<Finding> {
    let mut found = Vec::new();
    let host = node.name();
    if node.is_windows() {
        found.push(windows(world, node));
    } else if !world.plan.is_known(host) {
        found.push(match world.plan.left_out.iter().find(|other| is_node_of(node, other)) {
            Some(other) => in_other_group(world, node, other),
            None => not_in_inventory(world, node),
        });
    }
    if !node.is_ready() && world.plan.leaves_out_worker(host) {
        found.push(Finding::warning(
            Id::NodeNotReady,
            host,
            "the node is not Ready, and --limit leaves it out",
        ));
    } else if !node.is_ready() {
        let (status, why) = match node.condition("Ready") {
            Some(ready) => ("is not Ready", ready.message.as_str()),
            None => ("has no Ready condition", ""),
        };
        let fix = format!(
            "repair it: see kubectl describe node {host}, and journalctl -u kubelet on the host"
        );
        let finding = Finding::error(Id::NodeNotReady, host, format!("the node {status}: {why}"));
        found.push(finding.fix(world.plan.or_leave_out(host, &fix)).may_heal_if(true));
    }
    let pressures: Vec<_> = PRESSURES.into_iter().filter(|kind| node.has_condition(kind)).collect();
    if !pressures.is_empty() {
        let evidence = format!("the node reports {}", pressures.join(", "));
        found.push(
            Finding::warning(Id::NodePressure, host, evidence)
                .fix("free up resources: pods that move to this node may be rejected or evicted"),
        );
    }
    found.extend(node.is_cordoned().then(|| cordoned(node, host)));
    found
}

fn windows(world: &World, node: &Node) -> Finding {
    let name = node.name();
    let mut fix = "upgrade it by hand after the control plane".to_owned();
    if world.plan.is_known(name) && !world.plan.unselected.contains(name) {
        fix += &format!(", and leave it out with --limit '!{}'", world.plan.names.host(name));
    }
    let evidence = format!(
        "the node runs Windows, with kubelet {}; kup-play upgrades only Linux nodes",
        node.kubelet_version()
    );
    Finding::warning(Id::NodeWindows, name, evidence).fix(fix)
}

fn is_node_of(node: &Node, other: &LeftOut) -> bool {
    let address = other.address.as_deref().unwrap_or(&other.host);
    node.name() == other.host || node.has_address(address)
}

/// Reports a node that the upgrade would silently leave out, because its host is in another group.
fn in_other_group(world: &World, node: &Node, other: &LeftOut) -> Finding {
    let [control_planes, workers] = &world.plan.groups;
    let group = if node.is_control_plane() { control_planes } else { workers };
    let groups = match other.groups.as_slice() {
        [] => "no group".to_owned(),
        groups => format!("the inventory group {}", few(groups)),
    };
    let evidence = format!(
        "host {} is in {groups}; the upgrade takes only {control_planes} and {workers}, and would leave the node at \
         its old version",
        other.host
    );
    let fix = format!("add the host, or its group, to {group} in the inventory");
    Finding::error(Id::NodeInOtherGroup, node.name(), evidence).fix(fix)
}

fn not_in_inventory(world: &World, node: &Node) -> Finding {
    let control_plane = node.is_control_plane();
    let is_outdated = node.kubelet() < Some(world.plan.last.unwrap_or(world.target));
    let (what, stays) = match (control_plane, is_outdated) {
        (true, _) => ("control plane node", "its API server would stay at the old version"),
        (false, true) => ("node", "it would stay at the old version"),
        (false, false) => ("node", "its kubelet has the version already"),
    };
    // With --limit, the user has asked for only a part of the upgrade.
    let is_expected = world.plan.unselected.is_empty() && !world.plan.joined.contains(node.name());
    let evidence = format!("the {what} is not in the inventory: {stays}");
    Finding::warning(Id::NodeNotInInventory, node.name(), evidence)
        .error_if(control_plane || is_outdated && is_expected)
        .fix("add it to the group kube_control_plane or kube_node in the inventory")
}

fn cordoned(node: &Node, host: &str) -> Finding {
    if node.is_left_out() {
        let evidence = "cordoned, because a rollback has left it out with a newer kubelet";
        return Finding::warning(Id::NodeCordoned, host, evidence)
            .fix("nothing to do: an upgrade or a rollback that selects it returns it to service");
    }
    if let Some(failure) = node.test_failure() {
        let evidence = format!("it stays cordoned, because it has failed its test: {failure}");
        let fix = format!(
            "repair it: the next run tests it again; {} accepts it as it is",
            node.acceptance()
        );
        return Finding::warning(Id::NodeCordoned, host, evidence).fix(fix);
    }
    let (evidence, fix) = match node.is_cordoned_by_run() {
        true => (
            "cordoned by a kup-play run that has not restored it",
            "nothing to do: the next run that changes the cluster restores its scheduling state"
                .to_owned(),
        ),
        false => (
            "cordoned: the node accepts no pods from drained nodes, and stays cordoned after the \
             upgrade",
            format!("run kubectl uncordon {host}, unless this is intended"),
        ),
    };
    Finding::warning(Id::NodeCordoned, host, evidence).fix(fix)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::node::CORDONED_BEFORE;
    use crate::upgrade::precheck::testing::{cluster, ids, internal, node, part, world};
    use serde_json::json;

    #[test]
    fn no_finding_when_cluster_matches_inventory() {
        let mut cluster = cluster();
        cluster.nodes = ["a", "b", "c"].map(|name| node(name, "v1.20.2")).to_vec();
        assert_eq!(check(&world("1.21.2", &["a", "b"], &["c"]), &cluster), []);
    }

    #[test]
    fn component_that_crash_loops_is_an_error() {
        let found = |name: &str, ready: &str| {
            let crash = json!({"reason": "Error", "startedAt": "2025-12-31T23:58:00Z", "finishedAt": "2025-12-31T23:58:01Z"});
            let pod = Pod::read(&json!({
                "metadata": {"name": name, "annotations": {"kubernetes.io/config.mirror": "a"}},
                "spec": {"nodeName": "cp1"},
                "status": {
                    "conditions": [{"type": "Ready", "status": ready}],
                    "containerStatuses": [{"restartCount": 9, "lastState": {"terminated": crash}}],
                },
            }));
            crashing_component(&world("1.33.4", &["cp1"], &[]), &pod.expect("a pod"))
        };

        assert!(found("kube-scheduler-cp1", "False").is_some_and(|finding| finding.stops()));
        assert_eq!(
            [found("kube-scheduler-cp1", "True"), found("haproxy-cp1", "False")],
            [None, None]
        );
    }

    #[test]
    fn mismatched_hosts_and_nodes_are_reported() {
        let mut cluster = cluster();
        let mut plane = node("cp9", "v1.20.2");
        plane.metadata.labels =
            serde_json::from_value(json!({"node-role.kubernetes.io/master": ""})).expect("labels");
        let mut other = node("ip-10-0-0-5", "v1.20.2");
        other.status.addresses = vec![internal("10.0.0.5")];
        cluster.nodes = vec![plane, other, node("a", "v1.20.2")];
        let mut world = world("1.21.2", &["a", "b"], &["w5"]);
        world.plan.addresses.insert("w5".to_owned(), "10.0.0.5".to_owned());
        let found = check(&world, &cluster);
        assert_eq!(
            ids(&found),
            [Id::NodeMissing, Id::NodeMissing, Id::NodeNotInInventory, Id::NodeNotInInventory]
        );
        assert!(found[1].evidence.contains("10.0.0.5 belongs to node ip-10-0-0-5"));
        assert!(found[2].stops() && found[3].stops());
        assert!(!found[2].fix.contains("--ignore") && found[3].fix.ends_with(&found[3].option()));
    }

    #[test]
    fn unlisted_worker_stops_only_a_whole_upgrade_that_it_lacks() {
        let stops = |kubelet: &str, change: fn(&mut World)| {
            let mut world = world("1.21.2", &["a"], &["b"]);
            change(&mut world);
            not_in_inventory(&world, &node("c", kubelet)).stops()
        };

        assert!(stops("v1.20.2", |_| {}));
        assert!(!stops("v1.21.2", |_| {}));
        assert!(!stops("v1.20.2", |world| world.plan.unselected = ["b".to_owned()].into()));
        assert!(!stops("v1.20.2", |world| world.plan.joined = ["c".to_owned()].into()));
    }

    #[test]
    fn node_whose_host_is_in_another_group_is_an_error() {
        let mut cluster = cluster();
        let mut other = node("ip-10-0-0-5", "v1.20.2");
        other.status.addresses = vec![internal("10.0.0.5")];
        cluster.nodes = ["a", "b", "w1"].map(|name| node(name, "v1.20.2")).to_vec();
        cluster.nodes.push(other);
        let mut world = world("1.21.2", &["a", "b"], &[]);
        world.plan.groups = ["kube_control_plane", "kube_node"].map(str::to_owned);
        let left_out = |host: &str, address: Option<&str>| LeftOut {
            host: host.to_owned(),
            address: address.map(str::to_owned),
            groups: vec!["kube-node".to_owned()],
        };
        world.plan.left_out =
            vec![left_out("w1", None), left_out("w5", Some("10.0.0.5")), left_out("db", None)];
        let found = check(&world, &cluster);
        assert_eq!(ids(&found), [Id::NodeInOtherGroup; 2]);
        assert!(found[0].stops() && found[0].evidence.contains("inventory group kube-node;"));
        assert!(found[0].fix.ends_with("to kube_node in the inventory"));
        assert!(found[1].evidence.starts_with("host w5 "));
    }

    #[test]
    fn unhealthy_nodes_are_reported() {
        let mut cluster = cluster();
        let mut sick = node("a", "v1.20.2");
        sick.status.conditions = part(json!([
            {"type": "Ready", "status": "Unknown", "message": "Kubelet stopped posting node status."},
            {"type": "DiskPressure", "status": "True"},
        ]));
        let mut cordoned = node("b", "v1.20.2");
        cordoned.spec.unschedulable = true;
        let mut left = cordoned.clone();
        left.metadata = part(json!({"name": "c", "annotations": {CORDONED_BEFORE: "false"}}));
        cluster.nodes = vec![sick, cordoned, left];
        let found = check(&world("1.21.2", &["a", "b"], &["c"]), &cluster);
        assert_eq!(
            ids(&found),
            [Id::NodeNotReady, Id::NodePressure, Id::NodeCordoned, Id::NodeCordoned]
        );
        assert!(found[0].evidence.contains("stopped posting"));
        assert!(found[3].evidence.contains("kup-play"));
    }
}
