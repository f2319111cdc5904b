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
        if pod.host_ports().next().is_some()
            && !scheduler.destinations(pod).is_empty()
            && let Some(workload) = pod.workload()
        {
            moving.entry(workload).or_default().push(pod);
        }
    }

    let findings = moving.into_iter().map(|(workload, pods)| {
        let ports: BTreeSet<_> = pods[0].host_ports().collect();
        let evidence = format!(
            "its host port {} will move from {} to the address of another node",
            few(ports.iter().map(u16::to_string)),
            few(pods.iter().map(|pod| &pod.spec.node_name))
        );
        let fix =
            format!("if clients use that address, {}", pinning::for_workload(cluster, pods[0]));
        Finding::warning(Id::HostPortMoves, workload, evidence).fix(fix)
    });
    findings.collect()
}
