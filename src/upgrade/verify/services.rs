//! Module `watch_services`: records in the journal when a Service has no ready pod.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::FutureExt;
use schemars::JsonSchema;
use serde::Deserialize;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::lookups;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::journal::{self, Record};
use crate::kubernetes::availability::{self, Observation};
use crate::kubernetes::distribution::Distribution;
use crate::kubernetes::{Api, host_ports, patroni, pod};
use crate::upgrade::cluster::{self, ClusterContext};

/// Name of the watch among the things that end with the run.
const WATCH: &str = "the watch of the Services";
/// Longest time for which the task waits for the first state of the Services.
const START: Duration = Duration::from_secs(10);

/// Watches the cluster's EndpointSlices until the run ends. The summary and the report then name each Service that was without
/// a ready pod and each host port that has moved; the report adds the fullest node. A few hosts resolve a name meanwhile, and those failures are
/// listed too. It also starts while the API is unavailable, and does nothing in check mode.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct WatchServices {}

impl Action for WatchServices {
    const DECLARATION: Declaration =
        Declaration::new("watch_services", Repeat::InRun, Locking::None, ClusterEffect::None)
            .step();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let undo = &context.session.undo;
        let is_needed = !context.check && !undo.has_temporary(WATCH);
        let Some(journal) = context.clusters().guard.journal().filter(|_| is_needed) else {
            return Ok(Outcome::default());
        };
        let api = cluster::persistent_api(context).await;
        let observed = Arc::new(Notify::new());
        let first = observed.clone();
        let write = move |observation| {
            journal.put(&Record::Services {
                at: journal::now(),
                observation: serde_json::json!(observation),
            });
        };
        let of_lookups = write.clone();
        let record = move |observation| {
            write(observation);
            observed.notify_one();
        };
        if !undo.has_temporary(lookups::LOOKUPS) {
            lookups::start(context, of_lookups).await;
        }

        // A rollback has to work on a broken cluster.
        let Ok(api) = api else {
            record(Observation::Interrupted);
            return Ok(Outcome::default());
        };
        let watch = tokio::spawn(availability::follow(api.clone(), record.clone()));
        let has_pods = Arc::new(AtomicBool::new(false));
        let has_databases = Arc::new(AtomicBool::new(false));
        let at_end = (api.clone(), record.clone(), has_pods.clone(), has_databases.clone());
        undo.register_temporary(WATCH, move || {
            let (api, record, has_pods, has_databases) = at_end;
            watch.abort();
            async move {
                if has_pods.load(Ordering::Relaxed) {
                    record_pods(&api, &record).await;
                }
                if has_databases.load(Ordering::Relaxed) {
                    record_databases(&api, record).await;
                }
                Ok(())
            }
            .boxed()
        });

        // Without the API, the watch records that the state is unknown.
        let down = async {
            api.ready().await?;
            availability::down(&api).await
        };
        let (_, down) = tokio::join!(timeout(START, first.notified()), timeout(START, down));
        let Ok(Ok(down)) = down else { return Ok(Outcome::default()) };
        for service in down {
            record(Observation::AlreadyDown { service });
        }

        has_pods.store(record_pods(&api, &record).await, Ordering::Relaxed);
        has_databases.store(record_databases(&api, record).await, Ordering::Relaxed);
        Ok(Outcome::default())
    }
}

/// Records the state of Patroni's databases. Returns whether there are any.
async fn record_databases(api: &Api, record: impl Fn(Observation)) -> bool {
    match timeout(START, patroni::all(api)).await {
        Ok(Ok(databases)) if !databases.is_empty() => {
            record(Observation::Databases { databases });
            true
        }
        _ => false,
    }
}

/// Records where the movable pods and their host ports are. Returns whether there are any such pods.
async fn record_pods(api: &Api, record: impl Fn(Observation)) -> bool {
    let Ok(Ok(mut pods)) = timeout(START, pod::all(api)).await else { return false };
    pods.retain(pod::Pod::is_movable);

    record(Observation::HostPorts { ports: host_ports::all(&pods) });
    record(Observation::Distribution(Distribution::new(&pods)));
    !pods.is_empty()
}
