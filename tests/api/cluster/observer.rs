//! The test's own watches: for how long each Service was down, on which nodes it has served, and how full the nodes were.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use futures::StreamExt;
use kube::ResourceExt;
use kube::api::DynamicObject;
use kube::runtime::watcher::Event;
use tokio::sync::watch;

use super::{Cluster, Kind, wait};

/// Everything is by the name of the Service, which must have only one EndpointSlice.
#[derive(Clone, Debug, Default)]
pub(crate) struct Observations {
    /// Seconds without a ready pod, in outages that have ended.
    pub(crate) downtime: BTreeMap<String, f64>,
    /// Beginnings of the other outages.
    pub(crate) down_since: BTreeMap<String, Instant>,
    pub(crate) nodes: BTreeMap<String, BTreeSet<String>>,
    has_begun: bool,
}

impl Cluster {
    /// Starts the watch.
    pub(crate) fn observe(&self) -> watch::Receiver<Observations> {
        let (sender, receiver) = watch::channel(Observations::default());
        let mut events = self.client.watch(Kind::ENDPOINT_SLICE, "metadata.namespace=default");
        self.runtime.spawn(async move {
            while let Some(event) = events.next().await {
                sender.send_modify(|seen| match event {
                    Ok(Event::Apply(slice) | Event::InitApply(slice)) => seen.record(&slice),
                    Ok(Event::InitDone) => seen.has_begun = true,
                    _ => {}
                });
            }
        });

        wait::until("the watch", || receiver.borrow().has_begun);
        receiver
    }

    /// Follows the most pods of the namespace `default` that each node has had at once. Unlike a history, this has no limit on
    /// the number of changes.
    pub(crate) fn observe_loads(&self) -> watch::Receiver<BTreeMap<String, usize>> {
        let (sender, receiver) = watch::channel(BTreeMap::<String, usize>::new());
        let mut events = self.client.watch(Kind::POD, "metadata.namespace=default,spec.nodeName!=");
        self.runtime.spawn(async move {
            let mut nodes = BTreeMap::new();
            while let Some(event) = events.next().await.filter(|_| !sender.is_closed()) {
                match event {
                    Ok(Event::Apply(pod) | Event::InitApply(pod)) => {
                        let node =
                            pod.data["spec"]["nodeName"].as_str().expect("a node").to_owned();
                        nodes.insert(pod.name_any(), node.clone());
                        let count = nodes.values().filter(|other| **other == node).count();
                        sender.send_modify(|most| {
                            let most = most.entry(node).or_default();
                            *most = count.max(*most);
                        });
                    }
                    Ok(Event::Delete(pod)) => drop(nodes.remove(&pod.name_any())),
                    Ok(Event::Init) => nodes.clear(),
                    _ => {}
                }
            }
        });
        receiver
    }
}

impl Observations {
    fn record(&mut self, slice: &DynamicObject) {
        let service = slice.labels()["kubernetes.io/service-name"].clone();
        let endpoints = slice.data["endpoints"].as_array().into_iter().flatten();
        let serving = endpoints.filter(|endpoint| endpoint["conditions"]["serving"] == true);
        let nodes: Vec<_> = serving
            .filter_map(|endpoint| endpoint["nodeName"].as_str())
            .map(str::to_owned)
            .collect();

        if nodes.is_empty() {
            self.down_since.entry(service).or_insert_with(Instant::now);
            return;
        }
        if let Some(since) = self.down_since.remove(&service) {
            *self.downtime.entry(service.clone()).or_default() += since.elapsed().as_secs_f64();
        }
        self.nodes.entry(service).or_default().extend(nodes);
    }
}
