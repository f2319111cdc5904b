//! Chooses the waiting workers that the pods of a batch are to avoid. The scheduler weighs their taint above free room, so with
//! too few finished workers it would pile the pods up there.

use std::collections::{HashMap, HashSet};

use futures::{StreamExt, TryStreamExt, stream};

use super::Node;
use crate::api::unless_hidden;
use crate::volume::{self, Volume};
use crate::{Api, ApiError, Pod, placement, pod};

/// Number of finished workers from which pods are steered to them. Fewer would gather the replicas of a workload.
const FEWEST: usize = 3;
/// Number of nodes whose pods are read at the same time.
const CONCURRENT: usize = 16;

/// Returns whether the finished workers of a pool can take the pods from this number of its nodes.
pub fn is_enough(finished: usize, drained: usize) -> bool {
    finished >= FEWEST.max(drained + 1)
}

/// The workers before the drains of a batch.
#[derive(Default)]
pub struct Workers<'a> {
    /// Schedulable workers that have the new version.
    pub finished: Vec<&'a Node>,
    pub batch: Vec<&'a Node>,
    /// Workers of later batches.
    pub waiting: Vec<&'a Node>,
}

impl<'a> Workers<'a> {
    /// Returns the nodes that get the taint: the batch, and the waiting workers whose room its pods do not need.
    pub async fn avoided(&self, api: &Api) -> Result<Vec<&'a Node>, ApiError> {
        if self.waiting.is_empty() || !self.has_enough(|_| true) {
            return Ok(self.batch.clone());
        }

        let lists: Vec<_> = self.batch.iter().map(|node| pod::on_node(api, node.name())).collect();
        let pods: Vec<Pod> = stream::iter(lists).buffered(CONCURRENT).try_concat().await?;
        let volumes = match pods.iter().any(|pod| pod.claims().next().is_some()) {
            true => unless_hidden(volume::all(api).await)?,
            false => Vec::new(),
        };
        Ok([self.batch.clone(), self.spare(&pods, &volumes)].concat())
    }

    /// Returns the waiting workers that none of these pods needs.
    fn spare(&self, pods: &[Pod], volumes: &[Volume]) -> Vec<&'a Node> {
        let by_claim: HashMap<_, _> =
            volumes.iter().map(|volume| (volume.claim(), volume)).collect();

        let mut spare = self.waiting.clone();
        let mut seen = HashSet::new();
        for pod in pods.iter().filter(|pod| pod.is_movable()) {
            let Some(controller) = pod.metadata.controller() else { continue };
            let claims =
                pod.claims().map(|claim| (pod.metadata.namespace.clone(), claim.to_owned()));
            let volumes: Vec<_> =
                claims.filter_map(|claim| by_claim.get(&claim).copied()).collect();
            // All pods of a ReplicaSet fit the same nodes.
            if controller.kind == "ReplicaSet" && !seen.insert(&controller.uid) {
                continue;
            }

            let accepts = |node: &Node| placement::accepts(node, pod, volumes.iter().copied());
            if !self.has_enough(accepts) {
                spare.retain(|node| !accepts(node));
            }
        }
        spare
    }

    /// Returns whether the finished workers of a pool can take the pods from its part of the batch.
    fn has_enough(&self, is_in_pool: impl Fn(&Node) -> bool) -> bool {
        let count = |nodes: &[&Node]| nodes.iter().filter(|node| is_in_pool(node)).count();
        is_enough(count(&self.finished), count(&self.batch))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_pool_needs_finished_workers_of_its_own() {
        let [general, gpu] = ["general", "gpu"].map(|pool| {
            Node::read(&json!({"metadata": {"name": pool, "labels": {"pool": pool}}}))
                .expect("a node")
        });
        let spare = |kind: &str, finished: usize, batch: usize| {
            let metadata = json!({"ownerReferences": [{"kind": kind, "controller": true}]});
            let pod = json!({"metadata": metadata, "spec": {"nodeSelector": {"pool": "gpu"}}});
            let workers = Workers {
                finished: [vec![&general; 10], vec![&gpu; finished]].concat(),
                batch: vec![&gpu; batch],
                waiting: vec![&general, &gpu],
            };
            let spare = workers.spare(&[Pod::read(&pod).expect("a pod")], &[]);
            spare.into_iter().map(Node::name).collect::<Vec<_>>()
        };

        assert_eq!(spare("ReplicaSet", 2, 1), ["general"]);
        assert_eq!(spare("ReplicaSet", 4, 4), ["general"]);
        assert_eq!(spare("ReplicaSet", 3, 2), ["general", "gpu"]);
        assert_eq!(spare("DaemonSet", 0, 1), ["general", "gpu"]);
    }
}
