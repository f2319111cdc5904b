//! Measures a node, and tests it against a measurement.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use jiff::Timestamp;
use serde::de::DeserializeOwned;

use super::network::Network;
use super::surroundings::Surroundings;
use crate::actions::Session;
use crate::actions::{Context, Error, Remote};
use crate::journal::Access;
use crate::kubernetes::addon::Addon;
use crate::kubernetes::drain::effects::Effects;
use crate::kubernetes::node_test::equipment::Equipment;
use crate::kubernetes::node_test::{Check, Measurement, Verdict, Verdicts, kubelet, plugin, pod};
use crate::kubernetes::patience::Patience;
use crate::kubernetes::poll::Poll;
use crate::kubernetes::{Api, ApiError, Node, node};
use crate::upgrade::cluster::Clusters;
use crate::upgrade::cluster::{self, ClusterContext, hosts};
use kup_host::module_utils::{Call, glob};
use kup_node::kubelet_status::KubeletStatus;
use kup_node::layout::ETCD;
use kup_node::node_probe::{Kernel, NodeProbe};

/// Time for the pod of a measurement to start.
const START: Duration = Duration::from_secs(30);
/// Number of retries after which a measurement takes a probe for failed.
const RETRIES: usize = 2;
/// Time that some network plugins need to apply a policy to a new pod.
const POLICY_DELAY: Duration = Duration::from_secs(2);
/// Time for the network to work, once everything that it can depend on is back, and the nodes have reconnected to the API.
const NETWORK_TIME: Duration = Duration::from_secs(60);
/// Time for which one round of a test waits for the pod, and the pause between rounds.
const ROUND: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_secs(1);

/// The checks of a measurement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Extent {
    Whole,
    Network,
}

/// The access to one node. It outlives its task, for the cleanup of an interrupted run.
#[derive(Clone)]
pub(crate) struct Tester {
    pub api: Api,
    pub name: String,
    /// Nodes that are out of service together with this one, which is among them.
    pub(super) batch: Vec<String>,
    /// The host of the node, or the reason why the run has none.
    remote: Result<Remote, String>,
    /// Patterns of DaemonSets that are not demanded.
    ignored: Vec<String>,
    access: Access,
    session: Arc<Session>,
}

impl Tester {
    pub(crate) fn new(context: &Context, api: &Api, name: &str) -> Self {
        let hosts = cluster::hosts_in(context, "ansible_play_batch");
        let mut batch: Vec<_> = context.known_node_names().nodes(&hosts);
        batch.push(name.to_owned());
        Self {
            api: api.clone(),
            name: name.to_owned(),
            batch,
            remote: context.other_host(name).map_err(Error::message),
            ignored: Vec::new(),
            access: context.access.clone(),
            session: context.session.clone(),
        }
    }

    /// Lets the test use the pods of all other nodes.
    pub(crate) fn alone(self) -> Self {
        Self { batch: vec![self.name.clone()], ..self }
    }

    /// Sets the host of a node that does not belong to the inventory's cluster.
    pub(crate) fn on_host(self, remote: Option<Remote>) -> Self {
        Self { remote: remote.ok_or_else(|| "the inventory lacks its host".to_owned()), ..self }
    }

    /// Checks that the node starts a pod, which takes no host.
    pub(crate) async fn start_pod(
        &self,
        node: &Node,
        image: Option<&str>,
    ) -> Result<Verdicts, ApiError> {
        let no_peers = BTreeSet::new();
        let mut network = Network::new(self, image.unwrap_or_default(), &no_peers);
        if image.is_none() {
            network.verdicts.set(
                Check::Pod,
                Verdict::NotChecked("no host has named an image of pause".to_owned()),
            );
            return Ok(network.verdicts);
        }
        self.with_cleanup(async {
            network.start(node, START).await?;
            network.end().await
        })
        .await?;
        Ok(network.verdicts)
    }

    /// Checks that the node's kubelet and runtime start a pod. Static pods do not pass admission, so its effects are excused.
    pub(crate) async fn try_runtime(
        &self,
        node: &Node,
        image: &str,
        time: Duration,
    ) -> Result<Option<Verdict>, ApiError> {
        let no_peers = BTreeSet::new();
        let mut network = Network::new(self, image, &no_peers);
        network.excuses_admission = true;

        self.with_cleanup(async {
            network.start(node, time).await?;
            network.end().await
        })
        .await?;
        Ok(network.verdicts.0.remove(&Check::Pod))
    }

    /// Lets the kubelet pull an image of etcd.
    pub(crate) async fn pull_etcd(&self, node: &Node, image: &str) -> Result<(), ApiError> {
        self.with_cleanup(pod::pull(&self.api, node, image, ETCD, rand::random())).await
    }

    /// Starts a copy of an add-on's pod on the node, and returns its last line if it fails.
    pub(crate) async fn try_addon(&self, addon: &Addon) -> Result<Option<String>, ApiError> {
        let node = node::get(&self.api, &self.name).await?;
        self.with_cleanup(addon.failure_of_copy(&self.api, &node, rand::random())).await
    }

    pub(crate) fn ignoring(self, patterns: &[String]) -> Self {
        Self { ignored: patterns.to_vec(), ..self }
    }

    /// Finds out what works now.
    pub(crate) async fn measure(
        &self,
        extent: Extent,
    ) -> Result<(Verdicts, Measurement), ApiError> {
        let node = node::get(&self.api, &self.name).await?;
        let image = match node.is_ready() {
            true => self.pause_image().await,
            false => Err("the node is not Ready".to_owned()),
        };

        let kernel = self.ask(NodeProbe::kernel()).await;

        let (mut verdicts, mut peers) = <(Verdicts, BTreeSet<String>)>::default();
        match &image {
            Ok(image) => {
                (verdicts, peers) = self.with_cleanup(self.measure_network(&node, image)).await?;
                verdicts.set(Check::Forwarding, judge_forwarding(&kernel, None));
            }
            Err(reason) => verdicts.set(Check::Pod, Verdict::NotChecked(reason.clone())),
        }

        let mut worked = Measurement::default();
        if extent == Extent::Whole {
            let (equipment, kubelet) =
                tokio::join!(self.equipment(), kubelet::check(&self.api, &self.name));
            let equipment = equipment?;
            verdicts.set(Check::Kubelet, kubelet);
            worked.daemon_sets = equipment.daemon_sets();
            self.judge_equipment(&equipment, &equipment.checks(), &worked, &mut verdicts);
            // A kubelet in a container can have another ID than its host.
            if judge_boot(&kernel, &node) == Verdict::Works {
                verdicts.set(Check::Boot, Verdict::Works);
            }
        }

        let worked = Measurement {
            checks: verdicts.working().filter(|check| **check != Check::Kubelet).cloned().collect(),
            reaches_kubelet: verdicts.works(&Check::Kubelet),
            image: image.ok(),
            peers,
            at: kernel.as_ref().ok().map(|kernel| kernel.now),
            boot_id: kernel.map(|kernel| kernel.boot_id).unwrap_or_default(),
            ..worked
        };
        Ok((verdicts, worked))
    }

    async fn pause_image(&self) -> Result<String, String> {
        let found = self.ask(NodeProbe::pause_image()).await?;
        found.image.ok_or_else(|| "the container runtime lists no image of pause".to_owned())
    }

    async fn measure_network(
        &self,
        node: &Node,
        image: &str,
    ) -> Result<(Verdicts, BTreeSet<String>), ApiError> {
        let no_peers = BTreeSet::new();
        let mut network = Network::new(self, image, &no_peers);
        let (started, around, policy) = tokio::join!(
            network.start(node, START),
            self.surroundings(),
            pod::egress_policy(&self.api)
        );
        let around = started.and(around)?;

        if policy.is_some() {
            tokio::time::sleep(POLICY_DELAY).await;
        }
        network.probe(&Check::PROBES, &around.targets).await;
        for _ in 0..RETRIES {
            if network.verdicts.failed().any(|(check, _)| *check != Check::Pod) {
                tokio::time::sleep(PAUSE).await;
                network.probe(&Check::PROBES, &around.targets).await;
            }
        }
        network.end().await?;

        for (check, verdict) in &mut network.verdicts.0 {
            if let (Some(policy), Verdict::Fails(_)) = (&policy, &verdict)
                && *check != Check::Pod
            {
                *verdict = Verdict::NotChecked(format!("NetworkPolicy {policy} forbids it"));
            }
        }
        Ok((network.verdicts, network.reached_peers))
    }

    /// Repeats the checks of a measurement until all succeed, or the time is up. A node `in_service` also has to have those
    /// pods back that only it can run.
    pub(crate) async fn test(
        &self,
        worked: &Measurement,
        mut limit: Patience,
        in_service: bool,
        progress: &(dyn Fn(String) + Sync),
    ) -> Result<Verdicts, ApiError> {
        let image = worked.image.as_deref().unwrap_or_default();
        let mut network = Network::new(self, image, &worked.peers);
        let poll = Poll::unlimited(PAUSE);
        let network_limit = || Poll::new(self.time_to_reconnect() + NETWORK_TIME, PAUSE);
        let mut of_network = network_limit();

        self.with_cleanup(async {
            loop {
                let mut verdicts = self.test_once(worked, &mut network).await?;
                let mut is_slow = verdicts.failed().any(|(check, _)| !check.is_of_network());
                if let Some(Verdict::Absent(reason)) =
                    verdicts.0.get(&Check::Lookup).filter(|_| in_service)
                {
                    verdicts.set(Check::Lookup, Verdict::Fails(reason.clone()));
                    is_slow = true;
                }
                let mut startup = None;
                if is_slow {
                    of_network = network_limit();
                    startup = self.equipment().await?.startup(&self.api).await?;
                }
                if !in_service {
                    self.defer_daemon_sets(&mut verdicts).await?;
                }

                let mut failures = verdicts.failures();
                if let Some(startup) = startup.filter(|_| !failures.is_empty()) {
                    limit.prolong();
                    failures.push(startup.to_string());
                }
                if failures.is_empty() || limit.has_expired() || of_network.has_expired() {
                    return network.end().await.map(|()| verdicts);
                }
                progress(format!("testing node {}: {}", self.name, failures.join("; ")));
                poll.pause_before(limit.deadline()).await;
            }
        })
        .await
    }

    /// Returns the time for which the node may still be reconnecting after an outage of the API.
    pub(super) fn time_to_reconnect(&self) -> Duration {
        Clusters::from_session(&self.session).proxies.time_to_reconnect(&self.access)
    }

    async fn test_once(
        &self,
        worked: &Measurement,
        network: &mut Network<'_>,
    ) -> Result<Verdicts, ApiError> {
        let kubelet = worked.reaches_kubelet.then_some(Check::Kubelet);
        let checks: Vec<_> = worked.checks.iter().cloned().chain(kubelet).collect();
        let asks_kernel = checks.contains(&Check::Forwarding) || checks.contains(&Check::Boot);
        let kernel =
            if asks_kernel { self.ask(NodeProbe::kernel()).await } else { Err(String::new()) };
        if checks.contains(&Check::Forwarding) {
            network
                .verdicts
                .set(Check::Forwarding, judge_forwarding(&kernel, Some(&worked.boot_id)));
        }

        // A pod could hide that fault until the host's settings are loaded again.
        let forwards =
            !checks.contains(&Check::Forwarding) || network.verdicts.works(&Check::Forwarding);
        if checks.contains(&Check::Pod) && forwards {
            let node = node::get(&self.api, &self.name).await?;
            let (started, around) = tokio::join!(network.start(&node, ROUND), self.surroundings());
            let probes: Vec<_> =
                Check::PROBES.into_iter().filter(|probe| checks.contains(probe)).collect();
            network.probe(&probes, &started.and(around)?.targets).await;
        }

        // After the start of the pod, the state of the others is that of the same kubelet.
        let mut verdicts = network.verdicts.clone();
        if checks.iter().any(|check| !check.is_of_network()) {
            let equipment = self.equipment().await?;
            self.judge_equipment(&equipment, &checks, worked, &mut verdicts);
            if checks.contains(&Check::Kubelet) {
                verdicts.set(Check::Kubelet, kubelet::check(&self.api, &self.name).await);
            }
            if checks.contains(&Check::Boot) {
                verdicts.set(Check::Boot, judge_boot(&kernel, equipment.node()));
            }
        }
        Ok(verdicts)
    }

    async fn equipment(&self) -> Result<Equipment, ApiError> {
        Equipment::read(&self.api, node::get(&self.api, &self.name).await?).await
    }

    fn judge_equipment(
        &self,
        equipment: &Equipment,
        checks: &[Check],
        worked: &Measurement,
        verdicts: &mut Verdicts,
    ) {
        for check in checks.iter().filter(|check| !self.ignores(check)) {
            if let Some(verdict) = equipment.judge(check, worked) {
                verdicts.set(check.clone(), verdict);
            }
        }
    }

    /// Leaves the DaemonSets unjudged that may only lack a pod which waits for the uncordon.
    async fn defer_daemon_sets(&self, verdicts: &mut Verdicts) -> Result<(), ApiError> {
        let failed = verdicts.failed().filter_map(|(check, _)| match check {
            Check::DaemonSet(name) => Some(name.clone()),
            _ => None,
        });
        let failed: Vec<_> = failed.collect();
        if failed.is_empty() {
            return Ok(());
        }

        let effects = Effects::read(&self.api, &self.batch).await?;
        if effects.has_waiting_pods().await? {
            for set in failed {
                if effects.may_explain_daemon_set(&set, &self.name).await? {
                    verdicts.set(
                        Check::DaemonSet(set),
                        Verdict::Absent("pods wait for the uncordon".to_owned()),
                    );
                }
            }
        }
        Ok(())
    }

    fn ignores(&self, check: &Check) -> bool {
        let Check::DaemonSet(name) = check else { return false };
        let object = name.replacen('/', "/daemonsets.apps/", 1);
        self.ignored.iter().any(|pattern| glob::matches(pattern, &object))
    }

    /// Formats the failures, the state of the network plugin, and the last errors of the kubelet and the runtime. `since` is the time
    /// of the measurement.
    pub(crate) async fn explain(&self, verdicts: &Verdicts, since: Option<Timestamp>) -> String {
        let failed: Vec<_> = verdicts.failed().map(|(check, _)| check).collect();
        let lacks_network =
            failed.iter().any(|check| check.is_of_network() || **check == Check::Ready);
        let is_suspect = |set: String| lacks_network || failed.contains(&&Check::DaemonSet(set));
        let mut plugins = Vec::new();
        if !failed.is_empty() {
            let since = since.unwrap_or_else(|| Timestamp::now() - NETWORK_TIME);
            plugins = plugin::describe(&self.api, &self.name, since, is_suspect)
                .await
                .unwrap_or_default();
        }
        let plugins = plugins.iter().map(|pod| format!("the network plugin's pod {pod}"));

        let errors = self.ask(NodeProbe::errors(since)).await.map(|errors| errors.lines);
        let errors =
            errors.unwrap_or_default().into_iter().map(|line| format!("last error of {line}"));
        let failures = verdicts.failures().into_iter().map(|line| format!("- {line}"));
        failures.chain(plugins).chain(errors).collect::<Vec<_>>().join("\n")
    }

    /// Returns whether the host answers, and has no kubelet that keeps running.
    pub(crate) async fn has_no_kubelet(&self) -> bool {
        let poll = Poll::new(Duration::from_secs(5), Duration::from_secs(1));
        while self
            .ask(KubeletStatus::call())
            .await
            .is_ok_and(|age| age.node.is_some() && age.seconds < Some(3.0))
        {
            if poll.has_expired() {
                return true;
            }
            poll.pause().await;
        }
        false
    }

    pub(super) async fn surroundings(&self) -> Result<Arc<Surroundings>, ApiError> {
        Clusters::from_session(&self.session).surroundings.read(&self.api, &self.access).await
    }

    /// Calls the host; an error is the reason why it does not answer.
    pub(super) async fn ask<T: DeserializeOwned>(&self, call: Call<T>) -> Result<T, String> {
        hosts::ask(self.remote.as_ref()?, call).await.map_err(Error::message)
    }

    /// Runs work with a test pod, which the end of the run deletes if the work is interrupted.
    async fn with_cleanup<T>(
        &self,
        work: impl Future<Output = Result<T, ApiError>>,
    ) -> Result<T, ApiError> {
        let (what, undo) = (format!("the test pod on node {}", self.name), &self.session.undo);
        let (api, name) = (self.api.clone(), self.name.clone());
        let was_left = undo.has_temporary(&what);
        undo.register_temporary(&what, move || {
            async move { pod::delete_left(&api, Some(&name)).await.map_err(|error| error.to_string()) }
                .boxed()
        });

        let result = Box::pin(work).await;
        if result.is_ok() && !was_left {
            undo.done(&what);
        }
        result
    }
}

fn judge_boot(kernel: &Result<Kernel, String>, node: &Node) -> Verdict {
    match kernel {
        Ok(kernel) if kernel.boot_id == node.status.node_info.boot_id => Verdict::Works,
        Ok(_) => Verdict::Fails("it is from before the reboot".to_owned()),
        Err(reason) => Verdict::Fails(reason.clone()),
    }
}

/// After a boot other than the `measured` one, the first pod may be what switches forwarding on.
fn judge_forwarding(kernel: &Result<Kernel, String>, measured: Option<&str>) -> Verdict {
    match kernel {
        Ok(kernel) if kernel.forwards || measured.is_some_and(|id| id != kernel.boot_id) => {
            Verdict::Works
        }
        Ok(_) => Verdict::Fails("it is switched off (net.ipv4.ip_forward)".to_owned()),
        Err(reason) => Verdict::Fails(reason.clone()),
    }
}

/// Describes the parts of the network that a test leaves out, in the same words for all nodes.
pub(super) fn not_checked(verdicts: &Verdicts) -> Vec<String> {
    let of_network = verdicts.0.iter().filter(|(check, _)| check.is_of_network());
    let lines = of_network.filter_map(|(check, verdict)| {
        let reason = match verdict {
            Verdict::NotChecked(reason) => reason,
            Verdict::Fails(_) | Verdict::Unsteady(_) => "it did not work before either",
            Verdict::Works | Verdict::Absent(_) => return None,
        };
        Some(format!("{check} is not checked: {reason}"))
    });
    lines.collect()
}
