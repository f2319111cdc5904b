//! The DaemonSets that select a node. One that stops doing so has no pod there, and lacks none.

use std::collections::BTreeMap;

use crate::api::unless_hidden;
use crate::fingerprint::Fingerprint;
use crate::objects::workload::{self, Kind, Workload};
use crate::{Api, ApiError, Node, Pod, Query, placement, versions};
use kup_host::version::Version;
use kup_node::edits::proxy_hold;
use kup_node::partial;

type DaemonSet = Workload<Pod>;

/// The generations of the DaemonSets that select a node, by `NAMESPACE/NAME`.
pub(crate) type Assignment = BTreeMap<Fingerprint, i64>;

/// The DaemonSets of a cluster, by `NAMESPACE/NAME`.
#[derive(Default)]
pub(crate) struct DaemonSets(BTreeMap<String, DaemonSet>);

/// Returns the pod that each DaemonSet would create.
pub async fn templates(api: &Api) -> Result<Vec<Pod>, ApiError> {
    Ok(DaemonSets::read(api).await?.0.into_values().map(|set| set.spec.template).collect())
}

/// Returns the DaemonSet of kube-proxy, if the cluster has it.
pub async fn proxy(api: &Api) -> Result<Option<Workload<Pod>>, ApiError> {
    workload::find(api, Kind::DaemonSet, "kube-system", "kube-proxy").await
}

/// Returns the DaemonSet of kube-proxy with the strategy that it has when no run holds its rollout.
pub async fn proxy_without_hold(api: &Api) -> Result<Option<Workload<Pod>>, ApiError> {
    let path = Kind::DaemonSet.collection(Some("kube-system"))?.object("kube-proxy")?;
    let Some(mut set) = api.fetch_at(&path).await? else { return Ok(None) };
    proxy_hold::ignore(&mut set);
    Ok(Some(partial::from_json(&set)))
}

/// Returns the version in the image of kube-proxy, unless the cluster has none, or hides it.
pub async fn proxy_version(api: &Api) -> Result<Option<Version>, ApiError> {
    Ok(unless_hidden(proxy(api).await)?.and_then(|set| versions::image_version(&set.spec.template)))
}

/// The present relation of a DaemonSet to a node on which it has run.
#[derive(Debug, PartialEq)]
pub(crate) enum Fate<'a> {
    /// This DaemonSet has to run there: the same one, or one that has taken its place, such as the driver for a new kernel.
    Served(&'a str),
    /// Somebody has deleted or changed it.
    Retired,
    /// The node's labels or taints have changed.
    Lost,
}

impl DaemonSets {
    pub(crate) async fn read(api: &Api) -> Result<Self, ApiError> {
        Ok(Self::new(workload::list(api, Kind::DaemonSet, None, &Query::default()).await?))
    }

    fn new(all: Vec<DaemonSet>) -> Self {
        let named = |set: DaemonSet| (set.metadata.short_name(), set);
        Self(all.into_iter().map(named).collect())
    }

    #[cfg(test)]
    pub(crate) fn from_json(all: serde_json::Value) -> Self {
        Self::new(serde_json::from_value(all).expect("DaemonSets"))
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        self.0.keys()
    }

    pub(crate) fn assignment(&self, node: &Node) -> Assignment {
        let selecting =
            self.0.iter().filter(|(_, set)| placement::accepts(node, &set.spec.template, []));
        selecting
            .map(|(name, set)| (Fingerprint::new(name), set.metadata.generation.unwrap_or(0)))
            .collect()
    }

    pub(crate) fn fate<'a>(&'a self, name: &'a str, node: &Node, before: &Assignment) -> Fate<'a> {
        let Some(set) = self.0.get(name) else { return Fate::Retired };
        let Some(generation) = before.get(&Fingerprint::new(name)).filter(|_| !set.stays_on(node))
        else {
            return Fate::Served(name);
        };
        if *generation != set.metadata.generation.unwrap_or(0) {
            return Fate::Retired;
        }

        let mut new =
            self.0.iter().filter(|(name, _)| !before.contains_key(&Fingerprint::new(name)));
        let successor = new.find(|(_, other)| {
            other.metadata.namespace == set.metadata.namespace
                && placement::accepts(node, &other.spec.template, [])
        });
        successor.map_or(Fate::Lost, |(name, _)| Fate::Served(name))
    }
}

impl DaemonSet {
    /// Returns whether it keeps a pod that it has on a node.
    fn stays_on(&self, node: &Node) -> bool {
        let pod = &self.spec.template;
        placement::selects(pod, [], node)
            && node
                .lasting_taints()
                .all(|taint| taint.effect != "NoExecute" || pod.tolerates(taint))
    }
}
