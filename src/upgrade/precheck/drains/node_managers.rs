//! Programs in the cluster that drain or reboot nodes by themselves.

use std::collections::BTreeMap;

use crate::kubernetes::kured;
use crate::upgrade::precheck::finding::{Finding, Id};
use crate::upgrade::precheck::input::{Cluster, World};
use kup_node::image::Image;

/// The last part of the name of an image, the program, and what it does.
const KNOWN: [(&str, &str, &str); 9] = [
    ("aws-node-termination-handler", "AWS Node Termination Handler", "drain"),
    ("cluster-autoscaler", "Cluster Autoscaler", "drain and delete"),
    ("draino", "Draino", "drain"),
    ("flatcar-linux-update-operator", "Flatcar's update operator", "drain and reboot"),
    ("karpenter/controller", "Karpenter", "drain and delete"),
    ("machine-controller", "machine-controller", "drain and replace"),
    ("node-healthcheck-operator", "Node Health Check", "reboot"),
    ("self-node-remediation-operator", "Self Node Remediation", "reboot"),
    ("system-upgrade-controller", "System Upgrade Controller", "drain, upgrade and reboot"),
];

pub(super) fn check(_: &World, cluster: &Cluster) -> Vec<Finding> {
    let mut found = BTreeMap::new();
    for pod in cluster.pods.iter().filter(|pod| !pod.is_finished()) {
        for (evidence, fix) in pod.spec.containers.iter().filter_map(|own| describe(&own.image)) {
            let workload = pod.workload().unwrap_or_else(|| pod.name());
            let finding = Finding::warning(Id::NodeManager, &workload, evidence).fix(fix);
            found.insert(workload, finding);
        }
    }
    found.into_values().collect()
}

/// Returns the evidence and the fix for an image of such a program.
fn describe(image: &str) -> Option<(String, &'static str)> {
    if kured::is_image(image) {
        let evidence = "kured can drain and reboot nodes; the run waits for its lock, and holds it from the \
                        first change of a node to its end";
        let fix = "to pause kured for longer, such as in a soak or after a failure, give its DaemonSet the \
                   annotation weave.works/kured-node-lock='{\"nodeID\":\"manual\"}'; with --concurrency N, its value is \
                   {\"locks\":[…]} with N such entries";
        return Some((evidence.to_owned(), fix));
    }

    let name = Image::new(image).name;
    let is_named = |end: &str| {
        name.strip_suffix(end).is_some_and(|rest| rest.is_empty() || rest.ends_with('/'))
    };
    let (_, program, work) = KNOWN.iter().find(|(end, ..)| is_named(end))?;
    Some((
        format!("{program} can {work} nodes while the run has others out of service"),
        "pause it until the run has ended",
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn program_is_recognised_by_the_end_of_its_image() {
        for image in
            ["a.example:5000/b/cluster-autoscaler:v1", "a/karpenter/controller@sha256:0", "kured"]
        {
            assert!(describe(image).is_some(), "{image}");
        }
        for image in ["a/my-cluster-autoscaler:v1", "a/controller:1", "kured/app:1"] {
            assert!(describe(image).is_none(), "{image}");
        }
    }
}
