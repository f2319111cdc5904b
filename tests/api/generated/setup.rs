//! Starts the cluster of a blueprint, and tells whether it is healthy.

use std::time::Duration;

use serde_json::json;

use super::blueprint::{Blueprint, Controller, Trait, Workload};
use super::objects::{MONITORED, SSD, TAINT, one_off_pod};
use crate::cluster::{Cluster, Hold, Kind, wait};

/// Duration of a slow pull.
pub(super) const PULL: Duration = Duration::from_secs(12);

impl Blueprint {
    /// Starts the cluster, and waits until all controllers know that it is healthy.
    pub(crate) fn start(&self) -> Cluster {
        let names: Vec<_> = self.nodes.iter().map(|node| node.name.to_owned()).collect();
        let cluster = Cluster::with_nodes(&names);
        for node in &self.nodes {
            let mut patch =
                json!({"metadata": {"labels": {MONITORED: "true", SSD: node.has_ssd.to_string()}}});
            match (node.name, node.is_tainted) {
                ("cp1", true) => {}
                (_, true) => {
                    patch["spec"] = json!({"taints": [{"key": TAINT, "effect": "NoSchedule"}]});
                }
                (_, false) => patch["spec"] = json!({"taints": null}),
            }
            cluster.patch(Kind::NODE, node.name, patch);
        }

        for app in &self.apps {
            app.start(&cluster);
        }
        for app in &self.apps {
            app.act_out(self, &cluster);
        }
        for app in self.apps.iter().filter(|app| app.has_service()) {
            if app.has(Trait::Replicated) {
                cluster.wait_for(Kind::ENDPOINT_SLICE, app.name, |slice| {
                    !slice["endpoints"][0].is_null()
                });
                cluster.wait_for_endpoints(&format!("{}-repl", app.name), app.replicas - 1);
            } else {
                cluster.wait_for_endpoints(app.name, app.replicas);
            }
        }
        wait::until("a healthy cluster", || self.is_healthy(&cluster));
        cluster
    }

    /// Returns whether each workload has its pods, and its controller and its budget know that.
    pub(super) fn is_healthy(&self, cluster: &Cluster) -> bool {
        self.apps.iter().all(|app| {
            let field = match app.controller {
                // A Job pauses after each eviction.
                Controller::Job | Controller::None => return true,
                Controller::DaemonSet => "numberReady",
                _ => "availableReplicas",
            };
            let budget = cluster.get(Kind::BUDGET, app.name);
            app.has_all_pods(cluster)
                && cluster.get(app.kind(), app.name)["status"][field] == app.replicas
                && (budget.is_null() || budget["status"]["currentHealthy"] == app.replicas)
        })
    }
}

impl Workload {
    /// Creates its objects, and waits for its pods.
    pub(crate) fn start(&self, cluster: &Cluster) {
        self.objects().iter().for_each(|object| cluster.apply(object));
        cluster.wait_for_pods(self.name, self.replicas);
    }

    pub(super) fn has_all_pods(&self, cluster: &Cluster) -> bool {
        cluster.pods(self.name).iter().filter(|pod| pod.is_available()).count() == self.replicas
    }

    /// Gives a running workload the traits that its objects do not have.
    fn act_out(&self, blueprint: &Blueprint, cluster: &Cluster) {
        for own in &self.traits {
            match *own {
                Trait::SlowPull => cluster.hold(self.name, Hold::PullingFor(PULL)),
                Trait::StartsIn(seconds) => {
                    cluster.hold(self.name, Hold::PullingFor(Duration::from_secs(seconds)));
                }
                Trait::Replicated => cluster.replicate(self.name, self.has(Trait::NetworkVolume)),
                Trait::NeedsToStart(app) => cluster.hold(self.name, Hold::NeedsToStart(app)),
                Trait::NeedsToWork(app) => cluster.hold(self.name, Hold::NeedsToWork(app)),
                Trait::Webhook { covers_itself } => {
                    // If it covered what it needs, one restart of that could stop the cluster for good, and no object would show it.
                    let mut exempt = blueprint.needed_by(self);
                    exempt.extend((!covers_itself).then_some(self.name));
                    cluster.admit_pods_through(self.name, &exempt);
                }
                Trait::FinishedPod => {
                    let name = format!("{}-dead", self.name);
                    cluster.hold(&name, Hold::Failed);
                    cluster.apply(&one_off_pod(&name, &name, self.homes[0]));
                    cluster.wait_for(Kind::POD, &name, |pod| pod["status"]["phase"] == "Failed");
                    cluster.patch(
                        Kind::POD,
                        &name,
                        json!({"metadata": {"labels": {"app": self.name}}}),
                    );
                }
                _ => {}
            }
        }
    }
}
