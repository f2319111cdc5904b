//! Lets a few hosts resolve a name about once a second, as a client in the cluster would. It needs no API, and only informs.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::FutureExt;
use futures::future::join_all;
use tokio::time::{Instant, MissedTickBehavior};

use crate::actions::{Context, Remote};
use crate::kubernetes::availability::Observation;
use crate::upgrade::cluster::{self, ClusterContext, hosts};
use kup_node::node_probe::NodeProbe;

/// Name of the lookups among the things that end with the run.
pub(super) const LOOKUPS: &str = "the lookups from the hosts";
const INTERVAL: Duration = Duration::from_secs(1);
/// Pause after a host has not answered, and while it has never resolved the name.
const RETRY: Duration = Duration::from_secs(10);
/// Number of successful lookups that one record of the journal counts at most.
const RECORDED: usize = 30;
/// Time for a host's first answer.
const START: Duration = Duration::from_secs(3);

/// The lookups of one host.
struct Client<R> {
    node: String,
    remote: Remote,
    record: R,
    /// Successful lookups that are not recorded yet; None before the first.
    unrecorded: Mutex<Option<usize>>,
}

/// Starts the lookups on the first, a middle and the last host of the run. They end with the run.
pub(super) async fn start(
    context: &Context,
    record: impl Fn(Observation) + Clone + Send + Sync + 'static,
) {
    let inventory = &context.session.hosts;
    let roles = cluster::Roles::new(
        cluster::control_plane_names(context),
        inventory.group(&cluster::worker_group().0),
    );
    let mut all = inventory.within_limit([roles.control_planes, roles.workers].concat());
    all.retain(|host| !context.clusters().silent_hosts.contains(host));
    let positions = BTreeSet::from([0, all.len() / 2, all.len().saturating_sub(1)]);

    let names = context.known_node_names();
    let clients = positions.into_iter().filter_map(|position| {
        let (host, unrecorded) = (all.get(position)?, Mutex::default());
        let remote = context.other_host(host).ok()?;
        Some(Arc::new(Client {
            node: names.node(host).to_owned(),
            remote,
            record: record.clone(),
            unrecorded,
        }))
    });
    let started = clients.map(|client| async {
        let has_dns = tokio::time::timeout(START, client.look_up()).await.unwrap_or(true);
        has_dns.then(|| (tokio::spawn(client.clone().repeat()), client))
    });
    let running: Vec<_> = join_all(started).await.into_iter().flatten().collect();

    record(Observation::LookupsBegun);
    context.session.undo.register_temporary(LOOKUPS, move || {
        for (task, client) in running {
            task.abort();
            client.flush(false);
        }
        std::future::ready(Ok(())).boxed()
    });
}

impl<R: Fn(Observation)> Client<R> {
    async fn repeat(self: Arc<Self>) {
        let mut ticks = tokio::time::interval_at(Instant::now() + INTERVAL, INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            self.look_up().await;
            if self.unrecorded().is_none() {
                ticks.reset_after(RETRY);
            }
        }
    }

    /// Makes one lookup. Returns false if the kubelet of the host has no name server for its pods.
    async fn look_up(&self) -> bool {
        let Ok(answer) = hosts::ask(&self.remote, NodeProbe::lookup()).await else {
            // After a reboot, its Service proxy has to start before any pod does.
            self.flush(false);
            *self.unrecorded() = None;
            tokio::time::sleep(RETRY).await;
            return true;
        };

        match answer.is_resolved {
            None => return false,
            Some(false) => self.flush(true),
            Some(true) => {
                let count = self.unrecorded().map_or(1, |count| count + 1);
                *self.unrecorded() = Some(count);
                if count >= RECORDED {
                    self.flush(false);
                }
            }
        }
        true
    }

    /// Records the successful lookups so far, and whether one has failed after them. A host that has never resolved the name may be
    /// unable to reach Services at all, so its failures say nothing.
    fn flush(&self, has_failed: bool) {
        if let Some(succeeded) = self.unrecorded().as_mut().map(std::mem::take) {
            (self.record)(Observation::Lookups { node: self.node.clone(), succeeded, has_failed });
        }
    }

    fn unrecorded(&self) -> std::sync::MutexGuard<'_, Option<usize>> {
        self.unrecorded.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
