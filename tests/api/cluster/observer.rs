//! The test's own watch of the Services: for how long each was down, and on which nodes it has served.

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
