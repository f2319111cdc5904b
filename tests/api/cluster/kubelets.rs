//! Fake kubelets: they renew Leases, report pods as ready and remove deleted pods, unless a test holds them.

use std::collections::HashMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use futures::StreamExt;
use http::Method;
use kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind};
use kube::runtime::WatchStreamExt;
use kube::runtime::watcher::{self, Event};
use serde_json::{Value as Json, json};
use tokio::sync::watch;

use super::client::{Client, JSON, MERGE};
use super::holds::{Hold, Holds};
use super::nodes::now;
use super::{Kind, Pod};

/// Interval between renewals of the Leases, and between retries of failed requests.
const PERIOD: Duration = Duration::from_secs(1);
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 244, 0, 1);
/// Conditions are merged by their type, so that those of the scheduler remain.
const STRATEGIC: &str = "application/strategic-merge-patch+json";

/// Starts the kubelets of all nodes. They stop with the client's runtime.
pub(super) fn start(client: &Client, nodes: Vec<String>, holds: watch::Receiver<Holds>) {
    client.runtime.spawn(renew_leases(client.clone(), nodes));
    let kubelets = Kubelets { client: client.clone(), pods: HashMap::new(), started: 0 };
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
    /// Number of addresses that pods have got.
    started: u32,
}

impl Kubelets {
    async fn run(mut self, mut holds: watch::Receiver<Holds>) {
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk("", "v1", "Pod"));
        let api = Api::<DynamicObject>::all_with(self.client.kube.clone(), &resource);
        let config = watcher::Config::default().fields("spec.nodeName!=");
        let mut events = watcher::watcher(api, config).default_backoff().boxed();

        loop {
            tokio::select! {
                Some(Ok(event)) = events.next() => self.record(event),
                Ok(()) = holds.changed() => {}
                () = tokio::time::sleep(PERIOD) => {}
            }
            for pod in std::mem::take(&mut self.pods).into_values() {
                let change = Change::needed(&pod, &holds.borrow());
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
            Event::Delete(object) => drop(self.pods.remove(&Pod::new(json!(object)).uid)),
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
                self.client.send(Method::PATCH, &format!("{path}/status"), STRATEGIC, &patch).await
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

    fn status(&mut self, pod: &Pod, state: State) -> Json {
        let time = jiff::Timestamp::now().strftime("%FT%TZ").to_string();
        let is_ready = state == State::Ready;
        let conditions = ["ContainersReady", "Ready"].map(|name| {
            let status = if is_ready { "True" } else { "False" };
            json!({"type": name, "status": status, "lastTransitionTime": time})
        });
        let container_state = match state {
            State::Finished => json!({"running": null, "terminated": {"exitCode": 0}}),
            State::WithoutImage => {
                json!({"waiting": {"reason": "ImagePullBackOff", "message": "not found"}})
            }
            State::Ready | State::Unready => json!({"running": {"startedAt": time}}),
        };
        let containers = pod.object["spec"]["containers"].as_array().into_iter().flatten();
        let containers = containers.map(|container| {
            json!({
                "name": container["name"], "image": container["image"],
                "ready": is_ready, "state": container_state,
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

/// The state of a pod's containers.
#[derive(Clone, Copy, PartialEq)]
enum State {
    Ready,
    Unready,
    WithoutImage,
    Finished,
}

impl State {
    fn phase(self) -> &'static str {
        match self {
            Self::Ready | Self::Unready => "Running",
            Self::WithoutImage => "Pending",
            Self::Finished => "Succeeded",
        }
    }
}

/// A request of a kubelet about a pod.
enum Change {
    Report(State),
    Remove,
}

impl Change {
    fn needed(pod: &Pod, holds: &Holds) -> Option<Self> {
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
        let state = if phase == State::Finished.phase() || holds.has(pod, Hold::Finished) {
            State::Finished
        } else if holds.has(pod, Hold::WithoutImage) {
            State::WithoutImage
        } else if holds.has(pod, Hold::Unready) {
            State::Unready
        } else {
            State::Ready
        };
        let is_reported = phase == state.phase()
            && pod.object["status"]["podIP"].is_string()
            && pod.is_ready == (state == State::Ready);
        (!is_reported).then_some(Self::Report(state))
    }
}
