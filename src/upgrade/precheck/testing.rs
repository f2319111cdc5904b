//! Test data for the checks.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};

use super::drains::settings::DrainSettings;
use super::finding::{Finding, Id};
use super::input::{Cluster, Host, Plan, World};
use crate::kubernetes::node::Address;
use crate::kubernetes::volume::Volume;
use crate::kubernetes::{Node, Pod};
use kup_host::version::Version;
use kup_node::precheck_host::Facts;

pub(crate) fn world(target: &str, control_planes: &[&str], workers: &[&str]) -> World {
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
    let (control_planes, workers) = (names(control_planes), names(workers));
    let batches = control_planes.iter().chain(&workers).map(|host| vec![host.clone()]).collect();
    World {
        target: Version::parse(target).expect("a version"),
        plan: Plan {
            control_planes,
            workers,
            batches,
            kubelets: true,
            drain: DrainSettings {
                delete_emptydir_data: true,
                hands_over: true,
                ..DrainSettings::default()
            },
            certificate_days: 30,
            ..Plan::default()
        },
        cluster: Ok(cluster()),
        hosts: BTreeMap::new(),
        edits: None,
        now: "2026-01-01T00:00:00Z".parse().expect("a time"),
    }
}

/// Returns a world with hosts that responded.
pub(crate) fn world_with(target: &str, hosts: Vec<(&str, Facts)>) -> World {
    let names: Vec<_> = hosts.iter().map(|(name, _)| *name).collect();
    let mut world = world(target, &names, &[]);
    let hosts = hosts.into_iter().map(|(name, facts)| {
        let facts = Box::new(facts);
        (name.to_owned(), Host::Reached { facts, between: (0.0, 0.0) })
    });
    world.hosts = hosts.collect();
    world
}

pub(crate) fn cluster() -> Cluster {
    Cluster { version: "v1.20.2".to_owned(), ..Cluster::default() }
}

/// Returns a node that is ready and schedulable.
pub(crate) fn node(name: &str, kubelet: &str) -> Node {
    let node = json!({
        "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
        "spec": {},
        "status": {
            "conditions": [{"type": "Ready", "status": "True"}],
            "nodeInfo": {"kubeletVersion": kubelet},
        },
    });
    Node::read(&node).expect("a node")
}

pub(crate) fn internal(address: &str) -> Address {
    Address { kind: "InternalIP".to_owned(), address: address.to_owned() }
}

/// Parses a part of an object.
pub(crate) fn part<T: DeserializeOwned>(value: Json) -> T {
    serde_json::from_value(value).expect("a part of an object")
}

/// Returns a ready pod of ReplicaSet `app-1` with the label `app: app`.
pub(crate) fn pod(name: &str, node: &str) -> Json {
    json!({
        "metadata": {
            "name": name, "namespace": "default", "uid": name, "labels": {"app": "app"},
            "ownerReferences": [{"kind": "ReplicaSet", "name": "app-1", "controller": true}],
        },
        "spec": {"nodeName": node},
        "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
    })
}

pub(crate) fn ids(found: &[Finding]) -> Vec<Id> {
    found.iter().map(|finding| finding.id).collect()
}

/// Returns a pod as the checks read it.
pub(crate) fn typed(pod: &Json) -> Pod {
    Pod::read(pod).expect("a pod")
}

/// Returns a volume of a CSI driver for a claim, which only one node can use.
pub(crate) fn bound_volume(claim: &str, node: &str) -> Volume {
    let term = json!({"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]});
    part(json!({
        "metadata": {"name": format!("pv-{claim}")},
        "spec": {"csi": {}, "claimRef": {"namespace": "default", "name": claim},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}},
    }))
}
