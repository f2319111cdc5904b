//! Fake kubelets: they renew Leases, report pods as ready and remove deleted pods, unless a test holds them.

use std::collections::HashMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use futures::StreamExt;
use http::Method;
use kube::api::DynamicObject;
use kube::runtime::watcher::Event;
use serde_json::{Value as Json, json};
use tokio::sync::watch;

use super::client::{Client, JSON, MERGE};
use super::containers::{Containers, State};
use super::holds::{Hold, Holds};
use super::nodes::now;
use super::{Kind, Pod};

/// Interval between renewals of the Leases.
const PERIOD: Duration = Duration::from_secs(1);
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 244, 0, 1);
/// Conditions are merged by their type, so that those of the scheduler remain.
const STRATEGIC: &str = "application/strategic-merge-patch+json";

/// Starts the kubelets of all nodes. They stop with the client's runtime.
pub(super) fn start(client: &Client, nodes: Vec<String>, holds: watch::Receiver<Holds>) {
    client.runtime.spawn(renew_leases(client.clone(), nodes));
    let kubelets = Kubelets {
        client: client.clone(),
        pods: HashMap::new(),
        containers: Containers::default(),
        started: 0,
    };
    client.runtime.spawn(kubelets.run(holds));
}

async fn renew_leases(client: Client, nodes: Vec<String>) {
    // Many nodes renew theirs as rarely as real kubelets do.
    let pause = (PERIOD / 3).min(Duration::from_secs(10).div_f64(nodes.len() as f64));
    loop {
        for node in &nodes {
            tokio::time::sleep(pause).await;
            let path = Kind::LEASE.object(&format!("kube-node-lease/{node}"));
            let renewal = json!({"spec": {"renewTime": now()}});
            // The next renewal follows soon.
            let _ = client.send(Method::PATCH, &path, MERGE, &renewal).await;
        }
    }
}

struct Kubelets {
    client: Client,
    /// Scheduled pods, by their UID.
    pods: HashMap<String, Pod>,
    containers: Containers,
    /// Number of addresses that pods have got.
    started: u32,
}

impl Kubelets {
    async fn run(mut self, mut holds: watch::Receiver<Holds>) {
        let mut events = self.client.watch(Kind::POD, "spec.nodeName!=");

        loop {
            tokio::select! {
                Some(Ok(event)) = events.next() => self.record(event),
                Ok(()) = holds.changed() => {}
                () = tokio::time::sleep(PERIOD / 4) => {}
            }
            for pod in std::mem::take(&mut self.pods).into_values() {
                let change = Change::needed(&pod, &holds.borrow(), &mut self.containers);
                // After a change, and after a conflict, the watch brings the pod again.
                if !self.make(change, &pod).await {
                    self.pods.insert(pod.uid.clone(), pod);
                }
            }
        }
    }

    fn record(&mut self, event: Event<DynamicObject>) {
        match event {
            Event::Apply(object) | Event::InitApply(object) => {
                let pod = Pod::new(json!(object));
                self.pods.insert(pod.uid.clone(), pod);
            }
            Event::Delete(object) => {
                let pod = Pod::new(json!(object));
                self.pods.remove(&pod.uid);
                self.containers.remove(&pod);
            }
            Event::Init => self.pods.clear(),
            Event::InitDone => {}
        }
    }

    /// Makes a change. Returns whether this version of the pod is outdated now.
    async fn make(&mut self, change: Option<Change>, pod: &Pod) -> bool {
        let metadata = &pod.object["metadata"];
        let namespace = metadata["namespace"].as_str().unwrap_or_default();
        let path = Kind::POD.object(&format!("{namespace}/{}", pod.name));
        let version = json!({"resourceVersion": metadata["resourceVersion"]});

        let result = match change {
            None => return false,
            Some(Change::Remove) => {
                let options = json!({"gracePeriodSeconds": 0, "preconditions": version});
                self.client.send(Method::DELETE, &path, JSON, &options).await
            }
            Some(Change::Report(state)) => {
                let patch = json!({"metadata": version, "status": self.status(pod, state)});
                let result = self
                    .client
                    .send(Method::PATCH, &format!("{path}/status"), STRATEGIC, &patch)
                    .await;
                if result.is_ok() {
                    self.report_pull(pod, state).await;
                    self.containers.record(pod, state);
                }
                result
            }
        };
        match result {
            Err(error) if !matches!(error.code, Some(404 | 409)) => {
                eprintln!("kubelet: {error}");
                false
            }
            _ => true,
        }
    }

    /// Creates the Event for the beginning or the end of a pull.
    async fn report_pull(&self, pod: &Pod, state: State) {
        let reason = match (
            self.containers.reported(pod) == Some(State::Pulling),
            state == State::Pulling,
        ) {
            (false, true) => "Pulling",
            (true, false) => "Pulled",
            _ => return,
        };
        let event = json!({
            "metadata": {"generateName": "pull-"}, "reason": reason, "lastTimestamp": jiff::Timestamp::now(),
            "involvedObject": {
                "kind": "Pod", "namespace": "default", "name": pod.name, "uid": pod.uid, "fieldPath": "spec.containers{main}",
            },
        });
        let created =
            self.client.send(Method::POST, "/api/v1/namespaces/default/events", JSON, &event).await;
        created.expect("cannot create an Event");
    }

    fn status(&mut self, pod: &Pod, state: State) -> Json {
        let time = jiff::Timestamp::now().strftime("%FT%TZ").to_string();
        let is_ready = state == State::Ready;
        let conditions = ["ContainersReady", "Ready"].map(|name| {
            let status = if is_ready { "True" } else { "False" };
            json!({"type": name, "status": status, "lastTransitionTime": time})
        });
        let containers = pod.object["spec"]["containers"].as_array().into_iter().flatten();
        let containers = containers.map(|container| {
            json!({
                "name": container["name"], "image": container["image"],
                "ready": is_ready, "started": state.has_started(), "state": state.to_json(&time),
            })
        });

        let mut status = json!({
            "phase": state.phase(),
            "conditions": conditions,
            "containerStatuses": containers.collect::<Vec<_>>(),
        });
        if pod.object["status"]["podIP"].is_null() {
            let address = Ipv4Addr::from_bits(FIRST_ADDRESS.to_bits() + self.started);
            self.started += 1;
            status["podIP"] = json!(address);
            status["podIPs"] = json!([{"ip": address}]);
            status["startTime"] = json!(time);
        }
        status
    }
}

/// A request of a kubelet about a pod.
enum Change {
    Report(State),
    Remove,
}

impl Change {
    fn needed(pod: &Pod, holds: &Holds, containers: &mut Containers) -> Option<Self> {
        if pod.is_terminating {
            // Only finalizers keep a pod without a grace period.
            let is_removed = pod.object["metadata"]["deletionGracePeriodSeconds"] == 0;
            let end = pod.object["metadata"]["deletionTimestamp"]
                .as_str()
                .and_then(|text| text.parse().ok());
            let is_ending = holds.has(pod, Hold::GracePeriod) && end > Some(jiff::Timestamp::now());
            return (!is_removed && !is_ending && !holds.has(pod, Hold::Terminating))
                .then_some(Self::Remove);
        }

        if holds.has(pod, Hold::Unseen) {
            return None;
        }

        let phase = &pod.object["status"]["phase"];
        let state = containers.state(pod, holds);
        let is_reported = containers.reported(pod) == Some(state)
            && phase == state.phase()
            && pod.object["status"]["podIP"].is_string()
            && pod.is_ready == (state == State::Ready);
        (!is_reported).then_some(Self::Report(state))
    }
}
