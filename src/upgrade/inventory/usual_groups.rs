//! The names that people give the groups of their nodes, such as `masters` and `k8s-workers`.

use super::{CONTROL_PLANES, WORKERS};
use crate::inventory::{Inventory, is_localhost};
use crate::source::Error;
use crate::template::{Variable, from_json};

/// Variable with the group from whose name a host has its role.
pub(crate) const ROLE_FROM: &str = "kup_play_role_from";

/// Words that mark a group as one of Kubernetes.
const PRODUCT: [&str; 4] = ["k8s", "kube", "kubeadm", "kubernetes"];

/// Ansible's terms for the machine on which it runs. Such a group counts only if no other has the control plane, and if
/// it has other hosts than `localhost`.
const AMBIGUOUS: [&str; 2] = ["control", "controller"];
/// Words that say nothing about the role.
const OTHER: [&str; 13] = [
    "additional",
    "cluster",
    "first",
    "gpu",
    "group",
    "host",
    "init",
    "join",
    "main",
    "other",
    "primary",
    "secondary",
    "server",
];

/// Adds the hosts of groups with the usual names to those of the playbooks. Returns a sentence about the choice.
pub(super) fn add(inventory: &mut Inventory) -> Result<Option<String>, Error> {
    if !inventory.group_hosts(CONTROL_PLANES).is_empty() {
        return Ok(None);
    }
    let [control_planes, workers] = [CONTROL_PLANES, WORKERS].map(|role| choose(inventory, role));
    if control_planes.is_empty() {
        return Ok(None);
    }

    // A control plane node can also be in a group such as `nodes`.
    for (role, groups) in [(WORKERS, &workers), (CONTROL_PLANES, &control_planes)] {
        for group in groups {
            let hosts = inventory.group_hosts(group);
            for host in &hosts {
                inventory.declare_host(host, role, None);
                inventory.set_host_variable(
                    host,
                    ROLE_FROM,
                    Variable::Data(from_json(&group.as_str().into())),
                );
            }
            inventory.complete(&[role.to_owned()], &hosts)?;
        }
    }

    let workers = if workers.is_empty() { "no group".to_owned() } else { workers.join(", ") };
    Ok(Some(format!(
        "taking {} for the control plane and {workers} for the workers; the setting kube_groups chooses others",
        control_planes.join(", ")
    )))
}

/// Returns the groups for a role. Next to `k8s_workers`, a group `workers` belongs to something else.
fn choose(inventory: &Inventory, wanted: &str) -> Vec<String> {
    if !inventory.group_hosts(wanted).is_empty() {
        return vec![wanted.to_owned()];
    }

    let groups = inventory
        .declared_groups()
        .filter(|group| role(group) == Some(wanted) && !inventory.group_hosts(group).is_empty());
    let is_marked = |group: &String| words(group).any(|word| PRODUCT.contains(&word.as_str()));
    let (marked, plain): (Vec<_>, Vec<_>) = groups.map(str::to_owned).partition(is_marked);
    if !marked.is_empty() {
        return marked;
    }

    let (mut ambiguous, clear): (Vec<_>, Vec<_>) =
        plain.into_iter().partition(|group| AMBIGUOUS.contains(&core_of(group).as_str()));
    ambiguous.retain(|group| !inventory.group_hosts(group).iter().all(|host| is_localhost(host)));
    if clear.is_empty() { ambiguous } else { clear }
}

fn words(group: &str) -> impl Iterator<Item = String> {
    group.split(['-', '_']).map(str::to_lowercase)
}

/// Returns the words of a name that tell the role, without a final `node`.
fn core_of(group: &str) -> String {
    let words: Vec<_> = words(group).filter(|word| !PRODUCT.contains(&word.as_str())).collect();
    let name: String = words
        .iter()
        .map(|word| word.trim_end_matches('s'))
        .filter(|word| !OTHER.contains(word))
        .collect();
    name.strip_suffix("node").filter(|rest| !rest.is_empty()).unwrap_or(&name).to_owned()
}

fn role(group: &str) -> Option<&'static str> {
    match core_of(group).as_str() {
        "control" | "controller" | "controlplane" | "cp" | "master" => Some(CONTROL_PLANES),
        "agent" | "minion" | "node" | "slave" | "worker" => Some(WORKERS),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn machine_of_the_operator_is_not_a_control_plane_node() {
        let chosen = |hosts: &[(&str, &str)]| {
            let mut inventory = Inventory::default();
            for (host, group) in hosts {
                inventory.declare_host(host, group, None);
                inventory.complete(&[(*group).to_owned()], &[(*host).to_owned()]).expect("a group");
            }
            choose(&inventory, CONTROL_PLANES)
        };

        assert_eq!(chosen(&[("localhost", "control_node")]), [""; 0]);
        assert_eq!(chosen(&[("bastion", "control_node"), ("cp1", "masters")]), ["masters"]);
        assert_eq!(chosen(&[("cp1", "control_nodes")]), ["control_nodes"]);
        assert_eq!(chosen(&[("localhost", "master")]), ["master"]);
    }

    #[test]
    fn only_groups_of_kubernetes_have_a_role() {
        for (names, expected) in [
            (
                "masters Master kube-master control_plane controlplanes k8s_master_nodes secondary_masters",
                Some(CONTROL_PLANES),
            ),
            (
                "workers nodes kube-node kubernetes-workers worker_nodes workernodes gpu_workers",
                Some(WORKERS),
            ),
            ("all k8s k8s_cluster etcd servers mysql_master jenkins_agents etcd_nodes", None),
        ] {
            for name in names.split(' ') {
                assert_eq!(role(name), expected, "{name}");
            }
        }
    }
}
