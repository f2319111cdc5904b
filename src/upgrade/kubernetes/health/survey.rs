//! One look at a cluster, with all that a comparison of its health needs.

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::census::Census;
use super::objects::Objects;
use super::{Health, Unhealthy, pods};
use crate::api::unless_hidden;
use crate::daemon_sets::DaemonSets;
use crate::{Api, ApiError, Node, node};

pub struct Survey {
    pub health: Health,
    pub nodes: Vec<Node>,
    pub(super) objects: Objects,
    pub(super) daemon_sets: DaemonSets,
}

impl Survey {
    pub async fn read(api: &Api) -> Result<Self, ApiError> {
        let (objects, sets, nodes) =
            tokio::join!(Box::pin(Objects::read(api)), DaemonSets::read(api), node::all(api));
        Ok(Self::new(objects?, unless_hidden(sets)?, unless_hidden(nodes)?, Timestamp::now()))
    }

    pub(super) fn new(
        objects: Objects,
        daemon_sets: DaemonSets,
        nodes: Vec<Node>,
        at: Timestamp,
    ) -> Self {
        Self { health: Health::from_objects(&objects, at), nodes, objects, daemon_sets }
    }

    /// Returns the health in the form with which later ones are compared. That takes a look at all pods.
    pub async fn reference(&self, api: &Api) -> Result<Health, ApiError> {
        Ok(self.reference_with(pods::unstable(api).await?))
    }

    pub(super) fn reference_with(&self, unstable: BTreeMap<String, i64>) -> Health {
        Health { unstable, census: Some(Census::new(self)), ..self.health.clone() }
    }

    /// Returns the unhealthy objects, including the DaemonSets that have lost nodes since an earlier time.
    pub(super) fn unhealthy_since(&self, before: &Health) -> Vec<Unhealthy> {
        let losses = before.census.as_ref().map(|census| census.losses(self)).unwrap_or_default();
        let has_loss = |one: &Unhealthy| losses.iter().any(|loss| loss.object == one.object);
        let others = self.health.unhealthy.iter().filter(|one| !has_loss(one));
        others.chain(&losses).cloned().collect()
    }
}
