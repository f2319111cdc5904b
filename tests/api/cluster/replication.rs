//! A database whose members promote each other as Patroni's do, with a client that writes to the primary all the time.
//!
//! The Service `NAME` has no selector and leads to the primary. `NAME-repl` selects the label `role: replica`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use futures::StreamExt;
use http::Method;
use kube::runtime::watcher::Event;
use serde_json::{Value as Json, json};

use super::client::{APPLY, Client, MERGE};
use super::{Cluster, Kind, Pod};

/// Time without a primary after which a member promotes itself.
const ELECTION: Duration = Duration::from_millis(700);

struct Database {
    name: &'static str,
    /// Whether a new pod has the data of its predecessor.
    has_volumes: bool,
    available: BTreeMap<String, Pod>,
    /// Members that have all acknowledged writes.
    complete: BTreeSet<String>,
    primary: Result<String, Instant>,
    has_lost_writes: Arc<AtomicBool>,
}

impl Cluster {
    /// Lets the ready pods of a StatefulSet replicate from now on.
    pub(crate) fn replicate(&self, name: &'static str, has_volumes: bool) {
        let available: BTreeMap<_, _> =
            self.pods(name).into_iter().map(|pod| (pod.name.clone(), pod)).collect();
        let mut database = Database {
            name,
            has_volumes,
            complete: available.keys().cloned().collect(),
            available,
            primary: Ok(format!("{name}-0")),
            has_lost_writes: self.has_lost_writes.clone(),
        };

        let client = self.client.clone();
        let mut events = client.watch(Kind::POD, "metadata.namespace=default");
        self.runtime.spawn(async move {
            loop {
                match tokio::time::timeout(ELECTION / 7, events.next()).await {
                    Ok(Some(Ok(Event::Apply(pod) | Event::InitApply(pod)))) => {
                        database.see(Pod::new(json!(pod)), true);
                    }
                    Ok(Some(Ok(Event::Delete(pod)))) => database.see(Pod::new(json!(pod)), false),
                    Ok(_) => {}
                    // It acts only on a state that has lasted.
                    Err(_) => database.act(&client).await,
                }
            }
        });
    }

    /// Returns whether a member was promoted that lacked an acknowledged write.
    pub(crate) fn has_lost_writes(&self) -> bool {
        self.has_lost_writes.load(Ordering::Relaxed)
    }
}

impl Database {
    fn see(&mut self, pod: Pod, exists: bool) {
        let name = pod.name.clone();
        if pod.app != self.name {
            return;
        }
        if exists && pod.is_available() {
            // The ready members copy the data from any of them that has it.
            self.available.insert(name, pod);
            if self.available.keys().any(|member| self.complete.contains(member)) {
                self.complete.extend(self.available.keys().cloned());
            }
            return;
        }

        self.available.remove(&name);
        if !self.has_volumes {
            self.complete.remove(&name);
        }
        if self.primary.as_ref() == Ok(&name) {
            self.primary = Err(Instant::now());
        }
    }

    /// Promotes a member if it is time, accepts a write, and publishes the roles.
    async fn act(&mut self, client: &Client) {
        let successor = self.available.keys().max_by_key(|member| self.complete.contains(*member));
        if let (Err(since), Some(member)) = (&self.primary, successor)
            && since.elapsed() >= ELECTION
        {
            self.has_lost_writes.fetch_or(!self.complete.contains(member), Ordering::Relaxed);
            self.primary = Ok(member.clone());
        }
        let primary = self.primary.as_ref().ok().and_then(|name| self.available.get(name));
        if primary.is_some() {
            self.complete = self.available.keys().cloned().collect();
        }

        // A pod may be gone by now. The next round corrects that.
        for pod in self.available.values().filter(|_| primary.is_some()) {
            let role = if self.primary.as_ref() == Ok(&pod.name) { "primary" } else { "replica" };
            if pod.object["metadata"]["labels"]["role"] != role {
                let patch = json!({"metadata": {"uid": pod.uid, "labels": {"role": role}}});
                let _ =
                    client.send(Method::PATCH, &Kind::POD.object(&pod.name), MERGE, &patch).await;
            }
        }
        let path = format!("{}?fieldManager=database", Kind::ENDPOINT_SLICE.object(self.name));
        let _ = client.send(Method::PATCH, &path, APPLY, &self.slice(primary)).await;
    }

    fn slice(&self, primary: Option<&Pod>) -> Json {
        let endpoint = |pod: &Pod| json!({"addresses": [pod.object["status"]["podIP"]], "nodeName": pod.node, "conditions": {"ready": true, "serving": true}});
        json!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
            "metadata": {"name": self.name, "labels": {"kubernetes.io/service-name": self.name}},
            "endpoints": Vec::from_iter(primary.map(endpoint)),
        })
    }
}
