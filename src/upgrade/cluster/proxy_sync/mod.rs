//! Waits for the nodes after an outage of the API. Their Service proxies, such as kube-proxy or Cilium's agent, reconnect with a
//! back-off, and are ready all the while. Until then, they send requests to pods that have moved.

mod outage;
mod probe;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use futures::future::join_all;
use jiff::Timestamp;

use self::probe::Seen;
use super::{ClusterContext, Roles};
use crate::actions::{Context, Error, Milestone, hinted};
use crate::events::Event;
use crate::journal::Access;
use crate::kubernetes::health::Baseline;
use crate::kubernetes::{Api, ApiError, Pod, node, pod};
use crate::upgrade::lists::few;
use kup_host::module_utils::Unprotected;
use kup_node::node_probe::NodeProbe;

/// Longest back-off of client-go: up to a minute before a watch fails for its old version, and another before the next list.
const BACK_OFF: Duration = Duration::from_mins(2);
/// Time after an outage within which a node has to follow again.
const LONGEST: Duration = Duration::from_mins(3);
/// Time for a connected proxy to apply a new Service, also in a large cluster.
const PROPAGATION: Duration = Duration::from_secs(15);
/// Time for an answer of a control plane node.
const ANSWER: Duration = Duration::from_secs(15);
/// Name of the wait in the summary.
const PROTECTION: &str = "check of the Service proxies";

/// The outages that a run knows of, and the state of the nodes since.
#[derive(Debug)]
pub(crate) struct Proxies {
    began: Instant,
    /// End of the last task that has found the cluster's endpoint down.
    measured_outage: Mutex<Option<Instant>>,
    clusters: Mutex<HashMap<Access, Memory>>,
}

#[derive(Clone, Debug, Default)]
struct Memory {
    /// End of the last outage.
    outage: Option<Instant>,
    /// Start of the last wait that has let the run continue.
    waited: Option<Instant>,
    /// Whether each node followed a new endpoint when it was first probed.
    followed: BTreeMap<String, bool>,
    is_measured: bool,
    has_read_baseline: bool,
    /// Start of the upgrade that this run continues.
    opened: Option<Timestamp>,
}

impl Memory {
    /// Returns the last outage, unless the nodes were waited for since.
    fn pending(&self) -> Option<Instant> {
        self.outage.filter(|outage| self.waited < Some(*outage))
    }

    /// Returns the time until which a node is probed. One that may never follow gets no more than the back-off.
    fn deadline(&self, node: &str) -> Instant {
        let limit = if self.followed.contains_key(node) { LONGEST } else { BACK_OFF };
        let earliest = Instant::now() + PROPAGATION;
        self.outage.map_or(earliest, |outage| earliest.max(outage + limit))
    }
}

impl Default for Proxies {
    fn default() -> Self {
        Self {
            began: Instant::now(),
            measured_outage: Mutex::default(),
            clusters: Mutex::default(),
        }
    }
}

impl Proxies {
    /// Remembers an outage of the endpoint that a task has measured.
    pub(super) fn observe(&self, milestones: &[Milestone]) {
        let is_outage = |milestone: &Milestone| matches!(milestone, Milestone::ApiOutage { endpoint: Some(seconds), .. } if *seconds > 0.0);
        if milestones.iter().any(is_outage) {
            *self.measured_outage.lock().unwrap_or_else(PoisonError::into_inner) =
                Some(Instant::now());
        }
    }

    /// Returns whether each node has followed a new endpoint, as far as that is known.
    pub(super) fn followed(&self, access: &Access) -> BTreeMap<String, bool> {
        self.with_memory(access, |memory| memory.followed.clone())
    }

    /// Returns the time for which a node may still be reconnecting after an outage.
    pub(super) fn time_to_reconnect(&self, access: &Access) -> Duration {
        let outage = self.with_memory(access, |memory| memory.pending());
        outage.map_or(Duration::ZERO, |outage| LONGEST.saturating_sub(outage.elapsed()))
    }

    fn with_memory<T>(&self, access: &Access, read: impl FnOnce(&mut Memory) -> T) -> T {
        let mut clusters = self.clusters.lock().unwrap_or_else(PoisonError::into_inner);
        read(clusters.entry(access.clone()).or_default())
    }
}

/// The nodes of a task's cluster.
pub(crate) struct ProxySync<'a> {
    context: &'a Context,
    api: &'a Api,
    roles: Roles,
}

impl<'a> ProxySync<'a> {
    pub(crate) fn new(context: &'a Context, api: &'a Api) -> Self {
        let workers = context.session.hosts.group(&super::worker_group().0);
        Self::with_roles(context, api, Roles::new(super::control_plane_names(context), workers))
    }

    pub(crate) fn with_roles(context: &'a Context, api: &'a Api, roles: Roles) -> Self {
        Self { context, api, roles }
    }

    /// Finds out which nodes follow a new endpoint, before the run interrupts the API for the first time.
    pub(crate) async fn measure(&self) {
        if self.with_memory(|memory| memory.is_measured) || !self.find_outage().await {
            return;
        }
        let memory = self.with_memory(|memory| {
            memory.is_measured = true;
            memory.clone()
        });

        // The wait after the outage reports a probe that is impossible.
        let Ok(Some(mut deadlines)) = self.deadlines(&memory).await else { return };
        deadlines.retain(|node, _| !memory.followed.contains_key(node));
        if !deadlines.is_empty()
            && let Ok(seen) = probe::run(self.context, self.api, deadlines).await
        {
            self.record_first_results(&seen);
        }
    }

    /// Waits until the nodes follow a new endpoint, if the API has had an outage since the last wait. Returns whether it has.
    ///
    /// Fails for a node that no longer follows, except in a rollback or a repair.
    pub(crate) async fn wait(&self, is_rollback: bool) -> Result<bool, Error> {
        let began = Instant::now();
        self.find_outage().await;
        let memory = self.with_memory(|memory| memory.clone());
        let Some(outage) = memory.pending() else { return Ok(false) };

        let seen = match self.deadlines(&memory).await {
            Ok(None) => return Ok(false),
            Ok(Some(deadlines)) if deadlines.is_empty() => Ok(BTreeMap::new()),
            Ok(Some(deadlines)) => probe::run(self.context, self.api, deadlines).await,
            Err(error) => Err(error),
        };
        match seen {
            Ok(seen) => self.judge(&seen, outage, is_rollback).await?,
            Err(error) => {
                self.wait_blindly(outage, &format!("cannot create a probe: {error}")).await;
            }
        }
        self.with_memory(|memory| memory.waited = Some(began));
        Ok(true)
    }

    /// Returns one of these nodes that has followed a new endpoint before, and does not with its new proxy.
    pub(crate) async fn find_stale(&self, nodes: &[String]) -> Option<String> {
        self.read_baseline().await;
        let followed = self.with_memory(|memory| memory.followed.clone());
        let deadline = Instant::now() + BACK_OFF;
        let probed = nodes.iter().filter(|node| followed.get(*node) == Some(&true));
        let deadlines: BTreeMap<_, _> = probed.map(|node| (node.clone(), deadline)).collect();
        if deadlines.is_empty() {
            return None;
        }

        // The wait for all nodes reports a probe that is impossible.
        let seen = probe::run(self.context, self.api, deadlines).await.ok()?;
        seen.into_iter().find(|(_, result)| *result == Seen::Stale).map(|(node, _)| node)
    }

    /// Asks the control plane nodes for their last restart. Returns whether one of them runs an API server.
    pub(crate) async fn find_outage(&self) -> bool {
        let (context, clusters) = (self.context, self.context.clusters());
        if context.check {
            return false;
        }

        let hosts = self.roles.control_planes.iter();
        let asked = hosts.filter(|host| !clusters.silent_hosts.contains(host)).map(|host| async {
            let answer = context.call(host, NodeProbe::api_server());
            let server = tokio::time::timeout(ANSWER, answer).await.ok()?.ok()?.api_server?;
            Some((server, Instant::now()))
        });
        let answers = join_all(asked).await;
        let now = Instant::now();
        let servers = answers.into_iter().flatten().map(|(mut server, answered)| {
            server.age += now - answered;
            server
        });
        let servers: Vec<_> = servers.collect();
        if servers.is_empty() {
            return false;
        }
        self.read_baseline().await;

        let Proxies { began, measured_outage, .. } = &clusters.proxies;
        let measured = *measured_outage.lock().unwrap_or_else(PoisonError::into_inner);
        self.with_memory(|memory| {
            // An earlier run of the same upgrade can have stopped for a node that still does not follow.
            let since_opened = memory.opened.map(|opened| opened.duration_until(Timestamp::now()));
            let since_opened = since_opened.and_then(|time| time.try_into().ok());
            let relevant = (now - *began + LONGEST).max(since_opened.unwrap_or_default());

            let age = outage::age(&servers, now - *began).filter(|age| *age < relevant);
            let restart = age.and_then(|age| now.checked_sub(age));
            memory.outage = memory.outage.max(restart).max(measured);
        });
        true
    }

    /// Takes over what the first run of an open upgrade has measured.
    async fn read_baseline(&self) {
        if self.with_memory(|memory| memory.has_read_baseline) || self.context.run().is_none() {
            return;
        }

        // After an error, the next search for an outage tries again.
        let Ok(stored) = Baseline::read(&self.api.clone().with_patience(ANSWER)).await else {
            return;
        };
        self.with_memory(|memory| memory.has_read_baseline = true);
        if let Some(upgrade) = stored.as_ref().and_then(Baseline::open_upgrade) {
            self.with_memory(|memory| {
                memory.followed.extend(upgrade.followed.clone());
                memory.opened = Some(upgrade.opened);
            });
        }
    }

    /// Returns the nodes to probe, each with its deadline; None for a single node, which has no other to move pods to.
    async fn deadlines(
        &self,
        memory: &Memory,
    ) -> Result<Option<BTreeMap<String, Instant>>, ApiError> {
        let nodes = node::all(self.api).await?;
        if nodes.len() < 2 {
            return Ok(None);
        }
        let Roles { control_planes, workers } = &self.roles;
        let hosts =
            self.context.session.hosts.within_limit([&control_planes[..], workers].concat());
        let selected: BTreeSet<_> = self.context.node_names().await.nodes(&hosts);

        // The outage itself can have made a node NotReady.
        let probed = nodes.iter().filter(|node| {
            let may_follow = memory.followed.get(node.name()).copied().unwrap_or(node.is_ready());
            may_follow && selected.contains(node.name())
        });
        Ok(Some(
            probed.map(|node| (node.name().to_owned(), memory.deadline(node.name()))).collect(),
        ))
    }

    /// Remembers the results of the nodes that were probed for the first time.
    fn record_first_results(&self, seen: &BTreeMap<String, Seen>) {
        let (never, has_follower) = self.with_memory(|memory| {
            let mut never = Vec::new();
            for (node, result) in seen.iter().filter(|(_, result)| **result != Seen::Unknown) {
                if !memory.followed.contains_key(node) {
                    memory.followed.insert(node.clone(), *result != Seen::Stale);
                    never.extend((*result == Seen::Stale).then_some(node));
                }
            }
            (never, memory.followed.values().any(|followed| *followed))
        });

        if has_follower && !never.is_empty() {
            self.report(format!(
                "not waiting for {}, where no new endpoint was ever seen",
                few(never)
            ));
        }
    }

    async fn judge(
        &self,
        seen: &BTreeMap<String, Seen>,
        outage: Instant,
        is_rollback: bool,
    ) -> Result<(), Error> {
        let nodes_that_are = |wanted: Seen| {
            seen.iter().filter(move |(_, result)| **result == wanted).map(|(node, _)| node)
        };
        self.record_first_results(seen);
        let followed = self.context.clusters().proxies.followed(&self.context.access);

        let stale: Vec<_> = nodes_that_are(Seen::Stale).filter(|node| followed[*node]).collect();
        if !stale.is_empty() {
            let problem = format!(
                "the Service proxy on {} has not followed a new endpoint since the outage of the API {} seconds ago, so \
                 requests from there to pods that move would fail",
                few(&stale),
                outage.elapsed().as_secs()
            );
            if !is_rollback
                && !self.context.run().is_some_and(|run| run.procedure.tolerates_damage())
            {
                let advice = advice(self.api, stale[0], outage).await;
                return Err(Error::Failed(
                    hinted!("cannot move pods: {problem}"; hint: "{advice}"),
                ));
            }
            self.report(problem);
            self.with_memory(|memory| {
                memory.followed.extend(stale.into_iter().map(|node| (node.clone(), false)));
            });
        }

        let unknown: Vec<_> = nodes_that_are(Seen::Unknown).collect();
        if !unknown.is_empty() {
            self.wait_blindly(outage, &format!("cannot ask {}", few(unknown))).await;
        } else if !followed.values().any(|followed| *followed) {
            self.wait_blindly(outage, "no host can connect to a new Service").await;
        } else if nodes_that_are(Seen::Late).next().is_some() {
            // A network plugin watches pods and policies too. Each watch has its own back-off, and those differ by up to a factor of two.
            let end = outage + BACK_OFF.min(2 * outage.elapsed());
            self.sleep_until(
                end,
                "the nodes have reconnected late, and their other watches may still back off",
            )
            .await;
        }
        Ok(())
    }

    /// Waits out the back-off, because the nodes cannot be observed.
    async fn wait_blindly(&self, outage: Instant, reason: &str) {
        let seconds = BACK_OFF.as_secs();
        self.report(format!(
            "{reason}; no pod moves for {seconds} seconds after an outage of the API instead"
        ));
        self.sleep_until(outage + BACK_OFF, "the nodes may still be reconnecting to the API").await;
    }

    async fn sleep_until(&self, end: Instant, reason: &str) {
        if end > Instant::now() {
            self.context.urgent(format!(
                "waiting for the rest of the back-off, two minutes at most: {reason}"
            ));
        }
        tokio::time::sleep_until(end.into()).await;
    }

    /// Prints a warning, and repeats it in the summary.
    fn report(&self, reason: String) {
        let text = format!("{PROTECTION}: {reason}");
        self.context.session.events.emit(Event::Warning { text });
        let protection = PROTECTION.to_owned();
        self.context.reach(Milestone::Unprotected(Unprotected {
            protection,
            is_waived: false,
            reason,
        }));
    }

    fn with_memory<T>(&self, read: impl FnOnce(&mut Memory) -> T) -> T {
        self.context.clusters().proxies.with_memory(&self.context.access, read)
    }
}

/// Returns the remedy for a node whose proxy does not follow. A restart cannot help one that has started since the outage.
async fn advice(api: &Api, node: &str, outage: Instant) -> String {
    let since = Timestamp::now() - outage.elapsed();
    let is_new_proxy = |pod: &Pod| {
        pod.metadata.label("k8s-app") == Some("kube-proxy") && pod.started() > Some(since)
    };
    let pods = pod::on_node(api, node).await;

    let Some(new) = pods.ok().and_then(|pods| pods.into_iter().find(is_new_proxy)) else {
        return "restart kube-proxy there, or the pod of the network plugin that replaces it, and run kup-play resume".to_owned();
    };
    let line =
        new.last_line(api).await.map(|line| format!("; its last line: {line}")).unwrap_or_default();
    format!(
        "the pod {} has started since, so check the ConfigMap kube-proxy before you delete the pods and resume{line}",
        new.name()
    )
}
