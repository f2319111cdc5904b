//! The nodes and Services of a cluster, which the tests of all nodes of a batch need at about the same time.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Instant;

use tokio::sync::Mutex;

use crate::journal::Access;
use crate::kubernetes::node_test::targets::Targets;
use crate::kubernetes::{Api, ApiError, Node, node};

#[derive(Debug)]
pub(super) struct Surroundings {
    nodes: Vec<Node>,
    pub targets: Targets,
}

impl Surroundings {
    /// Returns the nodes except this one to which ordinary pods can move.
    pub(super) fn others_for_workloads(&self, name: &str) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(move |other| other.name() != name && other.takes_workloads())
    }

    /// Returns whether the cluster has no other node for the pods of this one.
    pub(super) fn is_only_node(&self, node: &Node) -> bool {
        let has_pods_of_others = !node.is_reserved_for_control_plane() || self.nodes.len() == 1;
        has_pods_of_others && self.others_for_workloads(node.name()).next().is_none()
    }
}

/// Lets concurrent tests share their requests.
#[derive(Debug, Default)]
pub(crate) struct SurroundingsReader(Mutex<HashMap<Access, Reading>>);

#[derive(Debug)]
struct Reading {
    began: Instant,
    /// It takes much memory in a large cluster, and is of no use once its readers are done.
    result: Weak<Surroundings>,
}

impl SurroundingsReader {
    /// Returns a state that is not older than this call.
    pub(super) async fn read(
        &self,
        api: &Api,
        access: &Access,
    ) -> Result<Arc<Surroundings>, ApiError> {
        let called = Instant::now();
        let mut readings = self.0.lock().await;
        let last = readings.get(access).filter(|reading| reading.began >= called);
        if let Some(known) = last.and_then(|reading| reading.result.upgrade()) {
            return Ok(known);
        }

        let began = Instant::now();
        let nodes = node::all(api).await?;
        let result = Arc::new(Surroundings { targets: Targets::read(api, &nodes).await?, nodes });
        readings.insert(access.clone(), Reading { began, result: Arc::downgrade(&result) });
        Ok(result)
    }
}
