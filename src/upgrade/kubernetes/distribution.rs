//! The distribution of movable pods over the nodes.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::Pod;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Distribution {
    /// Number of pods on each node that has any.
    pub pods: BTreeMap<String, usize>,
    /// Deployments with several replicas that all run on one node, each with that node.
    pub gathered: BTreeMap<String, String>,
}

impl Distribution {
    pub fn new(movable: &[Pod]) -> Self {
        let mut distribution = Self::default();
        let mut deployments: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for pod in movable.iter().filter(|pod| !pod.spec.node_name.is_empty()) {
            *distribution.pods.entry(pod.spec.node_name.clone()).or_default() += 1;
            let is_of_deployment =
                pod.metadata.controller().is_some_and(|owner| owner.kind == "ReplicaSet");
            if let Some(name) = pod.workload().filter(|_| is_of_deployment) {
                deployments.entry(name).or_default().push(&pod.spec.node_name);
            }
        }

        for (name, nodes) in deployments {
            if nodes.len() > 1 && BTreeSet::from_iter(&nodes).len() == 1 {
                distribution.gathered.insert(name, nodes[0].clone());
            }
        }
        distribution
    }
}
