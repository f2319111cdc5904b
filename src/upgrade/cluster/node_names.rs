//! The nodes of the inventory's hosts, whose names can differ.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use super::{ClusterContext, Roles};
use crate::actions::Context;
use crate::actions::call::on_hosts;
use crate::journal::Access;
use crate::kubernetes::{Node, node};
use crate::upgrade::cluster;
use crate::upgrade::inventory::WORKERS;
use kup_node::kubelet_status::KubeletStatus;

/// Time for an answer of the API, and of a host. Both may be down in a rollback.
const PATIENCE: Duration = Duration::from_secs(15);

/// The hosts whose node has another name. Every other name stands for itself.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeNames {
    by_host: BTreeMap<String, String>,
    by_node: BTreeMap<String, String>,
}

impl NodeNames {
    /// Takes pairs of host and node. A node that several hosts claim belongs to none of them.
    pub(crate) fn new(pairs: &[(String, String)]) -> Self {
        let mut claims = HashMap::<&str, usize>::new();
        for (_, node) in pairs {
            *claims.entry(node).or_default() += 1;
        }
        let own = || {
            pairs.iter().filter(|(host, node)| host != node && claims[node.as_str()] == 1).cloned()
        };
        Self { by_host: own().collect(), by_node: own().map(|(host, node)| (node, host)).collect() }
    }

    pub(crate) fn node<'a>(&'a self, host: &'a str) -> &'a str {
        self.by_host.get(host).map_or(host, String::as_str)
    }

    pub(crate) fn host<'a>(&'a self, node: &'a str) -> &'a str {
        self.by_node.get(node).map_or(node, String::as_str)
    }

    pub(crate) fn nodes<'a, T: FromIterator<String>>(
        &self,
        hosts: impl IntoIterator<Item = &'a String>,
    ) -> T {
        hosts.into_iter().map(|host| self.node(host).to_owned()).collect()
    }

    pub(crate) fn hosts<'a, T: FromIterator<String>>(
        &self,
        nodes: impl IntoIterator<Item = &'a String>,
    ) -> T {
        nodes.into_iter().map(|node| self.host(node).to_owned()).collect()
    }

    /// Returns the nodes of these hosts.
    pub(crate) fn roles(&self, hosts: &Roles) -> Roles {
        Roles {
            control_planes: self.nodes(&hosts.control_planes),
            workers: self.nodes(&hosts.workers),
        }
    }
}

/// The names in each cluster of a run.
#[derive(Debug, Default)]
pub(crate) struct KnownNames {
    known: Mutex<HashMap<Access, Arc<NodeNames>>>,
    /// Held during a search, so that the hosts of a batch share it.
    search: tokio::sync::Mutex<()>,
}

impl KnownNames {
    pub(crate) fn get(&self, access: &Access) -> Option<Arc<NodeNames>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner).get(access).cloned()
    }

    /// Returns the names in the task's cluster, which are searched once in a run.
    pub(super) async fn find(&self, context: &Context) -> Arc<NodeNames> {
        let _search = self.search.lock().await;
        if let Some(known) = self.get(&context.access) {
            return known;
        }

        let found = Arc::new(Box::pin(search(context)).await);
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        known.insert(context.access.clone(), found.clone());
        found
    }
}

/// A host is the node of its name, or else the one that its kubelet names, or else the one with its address.
async fn search(context: &Context) -> NodeNames {
    let inventory = &context.session.hosts;
    let mut hosts: BTreeSet<_> = cluster::control_plane_names(context).into_iter().collect();
    hosts.extend(inventory.group(WORKERS));
    if hosts.is_empty() {
        return NodeNames::default();
    }

    let nodes = match cluster::api(context).await {
        Ok(api) => match node::all(&api.with_patience(PATIENCE)).await {
            Err(error) if error.is_hidden() => return NodeNames::default(),
            nodes => nodes.ok(),
        },
        Err(_) => None,
    };
    let Some(mut nodes) = nodes else {
        let answers = ask(context, hosts).await.into_iter();
        let known: Vec<_> = answers.filter_map(|(host, node)| Some((host, node?))).collect();
        return NodeNames::new(&known);
    };

    let all: BTreeSet<_> = inventory.group("all").into_iter().collect();
    nodes.retain(|node| !hosts.remove(node.name()) && !all.contains(node.name()));
    // A restored snapshot lacks the Nodes that have joined since.
    let is_restore = context.clusters().run().before_restore.is_some();
    if nodes.is_empty() && !is_restore {
        return NodeNames::default();
    }
    let pairs = ask(context, hosts).await.into_iter().filter_map(|(host, named)| {
        if let Some(named) = named.clone().filter(|_| is_restore) {
            return Some((host, named));
        }
        let address = inventory
            .variable(&host, "ansible_host")
            .map_or(host.clone(), |value| value.to_string());
        let is_own = |node: &&Node| {
            named.as_ref().map_or(node.has_address(&address), |name| node.name() == name)
        };
        Some((host.clone(), nodes.iter().find(is_own)?.name().to_owned()))
    });
    NodeNames::new(&pairs.collect::<Vec<_>>())
}

/// Returns the hosts, each with the node that its kubelet names.
async fn ask(context: &Context, hosts: BTreeSet<String>) -> Vec<(String, Option<String>)> {
    let questions = hosts.into_iter().map(|host| async move {
        let answer =
            tokio::time::timeout(PATIENCE, context.call(&host, KubeletStatus::call())).await;
        (host, answer.ok().and_then(Result::ok).and_then(|status| status.node))
    });
    on_hosts(questions.collect()).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_that_two_hosts_claim_belongs_to_neither() {
        let pairs = [("a", "n1"), ("b", "n2"), ("c", "n2")];

        let names = NodeNames::new(&pairs.map(|(host, node)| (host.to_owned(), node.to_owned())));

        assert_eq!(
            [names.node("a"), names.host("n1"), names.node("b"), names.host("n2")],
            ["n1", "a", "b", "n2"]
        );
    }
}
