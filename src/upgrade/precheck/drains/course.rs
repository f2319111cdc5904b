//! The places of the pods from batch to batch. Pods that have moved to a waiting worker move again.

use std::collections::{BTreeSet, HashMap};
use std::rc::Rc;

use super::evicted::drained;
use super::room::{Load, Room};
use super::scheduling::Places;
use crate::kubernetes::node::steering;
use crate::kubernetes::{Node, Pod};
use crate::upgrade::precheck::input::{Cluster, World};

#[derive(Clone, Copy, PartialEq)]
enum Stage {
    /// A worker that a later batch drains.
    Waiting,
    /// A schedulable worker with the new version.
    Finished,
    Other,
}

/// The expected state of the cluster before the next batch. Nodes are positions in its list.
pub(super) struct Course<'a> {
    room: Room<'a>,
    positions: HashMap<&'a str, usize>,
    stages: Vec<Stage>,
    /// Pods that earlier batches have brought to each node.
    arrived: Vec<Vec<&'a Pod>>,
    steers: bool,
}

impl<'a> Course<'a> {
    pub(super) fn new(world: &World, cluster: &'a Cluster) -> Self {
        let waiting = drained(world, cluster, &world.plan.batches.concat());
        let stages = cluster.nodes.iter().map(|node| match node {
            _ if node.is_control_plane() => Stage::Other,
            _ if waiting.contains(node.name()) => Stage::Waiting,
            _ if node.takes_workloads() && node.kubelet() == Some(world.target) => Stage::Finished,
            _ => Stage::Other,
        });

        Self {
            room: Room::new(cluster),
            positions: cluster.nodes.iter().map(Node::name).zip(0..).collect(),
            stages: stages.collect(),
            arrived: vec![Vec::new(); cluster.nodes.len()],
            steers: world.plan.steers,
        }
    }

    /// Drains a batch, whose nodes have these pods today. Returns all pods that it evicts, and the nodes that get them.
    pub(super) fn drain(
        &mut self,
        batch: &BTreeSet<String>,
        places: &Places<'_, '_>,
        own: &[&'a Pod],
    ) -> (Vec<&'a Pod>, Vec<Load>) {
        let nodes: Vec<_> =
            batch.iter().filter_map(|node| self.positions.get(node.as_str()).copied()).collect();
        let own = own
            .iter()
            .filter_map(|pod| Some((*pod, *self.positions.get(pod.spec.node_name.as_str())?)));
        let mut evicted: Vec<_> = own.collect();
        for node in &nodes {
            evicted.extend(self.arrived[*node].drain(..).map(|pod| (pod, *node)));
        }
        self.steer(places, nodes.len(), &evicted);

        let pods: Vec<_> = evicted.iter().map(|(pod, _)| *pod).collect();
        let placement = self.room.place(places, &pods);
        let origins: HashMap<_, _> =
            evicted.iter().map(|(pod, node)| (pod.name(), *node)).collect();
        for (pod, to) in placement.moves {
            self.room.move_pod(pod, origins[&pod.name()], to);
            self.arrived[to].push(pod);
        }

        for node in nodes {
            if self.stages[node] == Stage::Waiting {
                self.stages[node] = Stage::Finished;
            }
        }
        (pods, placement.loads)
    }

    /// Taints the waiting workers as `awaiting_nodes` does: unless a pool has too few finished ones for its pods.
    fn steer(&mut self, places: &Places<'_, '_>, batch: usize, evicted: &[(&Pod, usize)]) {
        let finished = self.stages.iter().filter(|stage| **stage == Stage::Finished).count();
        let steers = self.steers && steering::is_enough(finished, batch);
        self.room.is_avoided =
            self.stages.iter().map(|stage| steers && *stage == Stage::Waiting).collect();

        // Pods with the same constraints share their list of nodes.
        let mut pools = HashMap::<_, (Rc<[usize]>, BTreeSet<usize>)>::new();
        for (pod, node) in evicted.iter().filter(|_| steers) {
            let pool = places.positions_for(pod);
            pools.entry(pool.as_ptr()).or_insert((pool, BTreeSet::new())).1.insert(*node);
        }
        for (pool, drained) in pools.values() {
            let finished =
                pool.iter().filter(|node| self.stages[**node] == Stage::Finished).count();
            if !steering::is_enough(finished, drained.len()) {
                pool.iter().for_each(|node| self.room.is_avoided[*node] = false);
            }
        }
    }
}
