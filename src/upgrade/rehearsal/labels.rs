//! The labels that the nodes of a rehearsal get from those of the original.

use std::collections::BTreeMap;

use super::LeftOut;
use super::original::{Original, OriginalNode};
use crate::upgrade::cluster::Roles;
use kup_host::module_utils::glob;

const TOO_FEW: &str = "the rehearsal has too few nodes for these labels";
const TAINTS: &str = "these taints could leave pods without a node";

/// Labels that belong to a machine, or that a run has set.
const OWN: [&str; 7] = [
    "kubernetes.io/hostname",
    "*kubernetes.io/arch",
    "*kubernetes.io/os",
    "kup-play.dev/*",
    "node-role.kubernetes.io/control-plane",
    "node-role.kubernetes.io/master",
    "node.kubernetes.io/exclude-from-external-load-balancers",
];

/// Labels by host.
pub(super) type Labels = BTreeMap<String, BTreeMap<String, String>>;

fn of_users(one: &OriginalNode) -> impl Iterator<Item = (&str, &str)> {
    one.node.labels().filter(|(key, _)| !OWN.iter().any(|pattern| glob::matches(pattern, key)))
}

/// Gives each host the labels of its model. Those of the other nodes go to a host of their role that does not have their
/// key yet, so that as many pods as possible find a node.
pub(super) fn distribute(original: &Original, hosts: &Roles, left_out: &mut LeftOut) -> Labels {
    let owned = |(key, value): (&str, &str)| (key.to_owned(), value.to_owned());
    let models = original.models(hosts).into_iter();
    let mut labels: Labels = models
        .map(|(host, model)| (host.to_owned(), of_users(model).map(owned).collect()))
        .collect();

    for one in &original.nodes {
        let takers =
            if one.node.is_control_plane() { &hosts.control_planes } else { &hosts.workers };
        for (key, value) in of_users(one) {
            let has =
                |host: &String| labels.get(host).and_then(|own| own.get(key)).map(String::as_str);
            if takers.iter().any(|host| has(host) == Some(value)) {
                continue;
            }
            match takers.iter().find(|host| has(host).is_none()) {
                Some(host) => labels.entry(host.clone()).or_default().extend([owned((key, value))]),
                None => left_out.add(TOO_FEW, format!("{key}={value}")),
            }
        }

        let is_of_user =
            |key: &&String| !key.contains("kubernetes.io/") && !key.starts_with("kup-play.dev/");
        for key in one.node.spec.taints.iter().map(|taint| &taint.key).filter(is_of_user) {
            left_out.add(TAINTS, key);
        }
    }
    labels
}
