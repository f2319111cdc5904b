//! Module `upgrade_guard`: delays a batch until its nodes can be taken down safely.

use std::sync::Arc;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::control_planes::{
    apiservers, etcd, etcd_problems, outdated_apiservers, refuse_split, slow_etcd,
    standalone_etcd_problems,
};
use super::data::Data;
use super::new_kubelets::NewKubelets;
use super::reason::{Kind, Limits, Reason};
use super::workers::{availability_problem, control_plane_among, untested};
use super::workloads::Expectation;
use super::{addons, kured, workloads};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Outcome, Repeat, hinted,
};
use crate::kubernetes::conditions::Condition;
use crate::kubernetes::health::Demands;
use crate::kubernetes::leaders::Leaders;
use crate::kubernetes::operators::Operators;
use crate::kubernetes::poll::Poll;
use crate::kubernetes::{Api, Node, node};
use crate::playbook::serial;
use crate::upgrade::cluster::proxy_sync::ProxySync;
use crate::upgrade::cluster::{self, ClusterContext, Roles, alerts, baseline, lock, stop};
use crate::upgrade::precheck::{Ignore, Tolerated};
use crate::upgrade::run::{Fact, ProcedureKind, Run};
use kup_host::lists::first_clauses;
use kup_host::module_utils::args::{Flag, Number, Text, TextList};
use kup_host::module_utils::{Protection, Provider};
use kup_host::version::Version;
use kup_node::kubelet_status::KubeletStatus;

/// Time after which the reasons for waiting are printed without `-v`.
const SILENCE: Duration = Duration::from_secs(10);
/// Number of reasons that a message names.
const NAMED: usize = 10;
/// Longest interval between checks.
const PAUSE: Duration = Duration::from_secs(3);

/// Waits until the hosts of the batch can be taken down safely, and fails if the time limit
/// expires.
///
/// A control plane node can go down when all etcd members are healthy and all API servers are
/// ready, each checked at its own address. Workers can go down as long as no more than
/// `max_unavailable` are unavailable. No node goes down while a new kubelet may restart a control plane. A
/// kubelet is never upgraded to a version newer than an API server. If the disk of a control plane node's
/// etcd is too slow, the result has a warning, unless the precheck has reported that.
///
/// Before a drain, the controller manager and the scheduler also have to hold their Leases, CoreDNS and kube-proxy have to be
/// rolled out, objects that were healthy have to be so, and databases and storage have to have all their copies. After an outage of
/// the API, the nodes have to [follow a new endpoint](guard.md#after-an-outage-of-the-api). The task
/// takes the lock of kured, and fails at once if another node has not passed its test. It stops the run if a person has asked for
/// that with `kup-play stop`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UpgradeGuard {
    /// Conditions to wait for. Default: `drain` with `kubelet_version`, otherwise `components`.
    conditions: Option<Conditions>,
    /// Maximum number of unavailable workers, including those in the batch, as a number or a
    /// percentage of all workers (`25%`). Default: the batch, and no other worker.
    max_unavailable: Option<Text>,
    /// Inventory group with the control plane nodes. Default: `kube_control_plane`.
    #[serde(default = "cluster::control_plane_group")]
    control_planes: Text,
    /// Inventory group with the workers; control plane nodes in it are ignored. Default:
    /// `kube_node`.
    #[serde(default = "cluster::worker_group")]
    workers: Text,
    /// Version to which the kubelets of the batch will be upgraded; no API server may be older.
    /// Default: not checked.
    kubelet_version: Option<Text>,
    /// Address of Prometheus, as the first control plane reaches it. Default: alerts are not checked.
    prometheus_url: Option<Text>,
    /// Query that must have no result before a node is taken down. Default: critical alerts that are firing.
    #[serde(default = "alerts::critical")]
    prometheus_query: Text,
    /// Maximum time to wait in seconds. Default: 300.
    #[serde(default = "default_timeout")]
    timeout: Number,
    /// Count `timeout` from the last progress. Databases and storage then have an hour. Default: false.
    #[serde(default)]
    extend_timeout: Flag,
    /// Registered result of `k8s_health`: objects that were healthy then have to be so. Default: the [baseline](guard.md#health) in the
    /// built-in playbooks; elsewhere they are not checked.
    health_before: Option<Json>,
    /// Add those of these objects that do not recover to [the cluster's baseline](../guides/failed-upgrade.md#a-second-try), as the built-in
    /// playbooks always do. Default: false.
    #[serde(default)]
    record_damage: Flag,
    /// Maximum time in seconds to wait for these objects. Default: as for the other conditions.
    health_timeout: Option<Number>,
    /// Patterns (`NAMESPACE/KIND.GROUP/NAME`) of objects that are not waited for. Default: none.
    #[serde(default)]
    health_ignore: TextList,
    /// Findings that the precheck ignores: objects of `data-degraded` and `still-broken` are not waited for either. Default: none.
    #[serde(default)]
    ignore: TextList,
    /// Operators of databases and storage, by name, in addition to the known ones. Default: none.
    #[serde(default)]
    operators: Operators,
    /// Conditions on objects of any kind that have to hold before a drain. Default: none.
    #[serde(default)]
    wait_for_objects: Vec<Condition>,
    /// The task belongs to a rollback, which does not wait for the lock of kured. Default: false.
    #[serde(default)]
    rollback: Flag,
    /// Workers that were not Ready when the run began, and that it leaves out. They count only for `max_unavailable`. Default:
    /// none.
    #[serde(default)]
    absent: TextList,
    /// Ask the user before a node is taken down, except in a rollback, and stop the run unless the answer is yes. Default: false.
    #[serde(default)]
    ask: Flag,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Conditions {
    /// etcd, the API servers, the number of unavailable workers, and alerts.
    Components,
    /// All conditions.
    Drain,
    /// Only databases and storage, and only while the API answers.
    Data,
    /// For a host that runs a member of etcd and no control plane: all members, the API, and alerts.
    Etcd,
}

/// The state of one wait.
struct Gate<'a> {
    settings: &'a UpgradeGuard,
    context: &'a Context,
    api: Api,
    conditions: Conditions,
    planes: Vec<String>,
    workers: Vec<String>,
    batch: Vec<String>,
    limit: Option<usize>,
    kubelet: Option<Version>,
    demands: Demands,
}

fn default_timeout() -> Number {
    Number(300)
}

impl Action for UpgradeGuard {
    const DECLARATION: Declaration =
        Declaration::new("upgrade_guard", Repeat::Reads, Locking::Guards, ClusterEffect::None)
            .providing(Protection::Gate, Provider::Unless("conditions", "data"));
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let gate = self.gate(context).await?;
        let tolerated = Tolerated {
            findings: Ignore::from_names(&self.ignore.0).map_err(Error::failed)?,
            objects: self.health_ignore.0.clone(),
        };
        let batch = gate.batch.join(", ");
        let takes_down = self.conditions.is_none_or(|conditions| conditions == Conditions::Drain);
        if self.ask.0 && takes_down && !self.rollback.0 && !context.check {
            stop::unless_confirmed(context, &batch).await?;
        }

        let mut data = Data::new(context, &gate.api, self.operators.with_known(), tolerated);
        let mut limits = self.limits();
        let poll = Poll::unlimited(PAUSE).with_backoff();
        let mut leaders = Leaders::default();
        let mut last = String::new();
        loop {
            // In other runs, the wait for data follows a batch.
            if gate.conditions != Conditions::Data || self.rollback.0 {
                stop::if_requested(context, &batch).await?;
            }
            let api = gate.api.clone().with_end(limits.deadline());
            let (mut reasons, mut warnings) =
                Box::pin(gate.look(&api, &mut leaders, &mut data)).await?;
            limits.record(&mut reasons, &mut warnings);
            if reasons.is_empty() {
                // That wait has its own time limit, and the cluster can change during it.
                if Box::pin(gate.wait_for_proxies()).await? {
                    limits = self.limits();
                    continue;
                }
                if gate.conditions == Conditions::Drain {
                    context.record(&Fact::Drained);
                }
                let outcome = Outcome::default().proving(Protection::Gate.done());
                return Ok(if warnings.is_empty() {
                    outcome
                } else {
                    outcome.with("warnings", warnings)
                });
            }
            let text = describe(&reasons);
            let expired = limits.expired(&reasons);
            if expired.is_some() || context.check {
                Box::pin(gate.record_damage()).await;
                let limit = expired.unwrap_or_default();
                let mut failure = Failure::new(match gate.conditions {
                    _ if context.check => format!(
                        "cannot take down {batch} now: a run without --check would wait: {text}"
                    ),
                    Conditions::Data => format!(
                        "cannot continue with {batch}: data still lack copies after {limit}: {text}"
                    ),
                    _ => format!("cannot take down {batch}: still unsafe after {limit}: {text}"),
                });
                if reasons.iter().any(|reason| reason.kind != Kind::Safety) {
                    failure =
                        failure.with_hint("to continue without an object, add it to health_ignore");
                }
                let reasons: Vec<_> = reasons.iter().map(|reason| &reason.text).collect();
                return Err(failure.with("reasons", json!(reasons)).into());
            }
            let text = match gate.conditions {
                Conditions::Data => format!("waiting for data: {text}"),
                _ => format!("waiting to take down {batch}: {text}"),
            };
            if poll.elapsed() >= SILENCE && text != last {
                context.urgent(&text);
                last = text;
            } else {
                context.progress(text);
            }
            poll.pause_before(limits.deadline()).await;
        }
    }
}

fn describe(reasons: &[Reason]) -> String {
    first_clauses(reasons.iter().map(|reason| &reason.text), NAMED)
}

impl Gate<'_> {
    async fn record_damage(&self) {
        if self.settings.record_damage.0
            && let Ok(now) = self.demands.survey(&self.api).await
        {
            baseline::record(self.context, &self.api, &self.demands, &now).await;
        }
    }

    /// Waits for the nodes after an outage of the API if a drain follows, and measures them if an outage can follow. Returns whether
    /// it has waited.
    async fn wait_for_proxies(&self) -> Result<bool, Error> {
        let Self { settings, context, api, .. } = self;
        let (is_rollback, precedes_drain) = (settings.rollback.0, self.precedes_drain()?);
        let is_upgrade = context.run().is_some_and(|run| run.procedure.is_upgrade());
        let precedes_coredns =
            self.conditions == Conditions::Components && (is_upgrade || is_rollback);
        if !(precedes_drain || precedes_coredns) || context.check || api.ready().await.is_err() {
            return Ok(false);
        }

        let roles = Roles::from_groups(context, &settings.control_planes.0, &settings.workers.0);
        let proxies = ProxySync::with_roles(context, api, roles);
        if precedes_drain && proxies.wait(is_rollback).await? {
            return Ok(true);
        }
        if self.batch.iter().any(|host| self.planes.contains(host)) {
            proxies.measure().await;
        }
        Ok(false)
    }

    /// Returns whether a drain follows. In `tasks/node.yml`, the conditions do not tell: a rollback drains after those for data.
    fn precedes_drain(&self) -> Result<bool, Error> {
        let step = self.context.node_step()?;
        Ok(step.map_or(self.conditions == Conditions::Drain, |step| step.has_drain))
    }

    /// Checks all conditions once; returns the reasons for waiting, and warnings.
    async fn look(
        &self,
        api: &Api,
        leaders: &mut Leaders,
        data: &mut Data,
    ) -> Result<(Vec<Reason>, Vec<String>), Error> {
        // In check mode, no earlier node was drained that the cluster would have to recover from.
        match self.conditions {
            Conditions::Etcd => return Ok((Box::pin(self.look_for_etcd(api)).await, Vec::new())),
            Conditions::Data if self.context.check => return Ok(Default::default()),
            _ if self.context.check => {
                return Box::pin(self.look_for(Conditions::Components, api, leaders, data)).await;
            }
            Conditions::Data => return Ok(self.look_for_data(api, data).await),
            _ => {}
        }

        let marked = node::marked_for_test(api).await?;
        let conditions = match untested(&marked, &self.batch, self.limit.is_some()) {
            // Its pods can recover only when it is back.
            _ if self.has_held_node(&marked) => Conditions::Components,
            Some(error) if self.conditions == Conditions::Drain => {
                return Err(Error::failed(error));
            }
            _ => self.conditions,
        };

        // With the lock, kured cannot change what the other conditions find.
        let (of_kured, unawaited) = match self.settings.rollback.0 {
            true => (Vec::new(), kured::try_take(self.context, api).await),
            false => (kured::take(self.context, api).await?, Vec::new()),
        };
        let (reasons, warnings) = Box::pin(self.look_for(conditions, api, leaders, data)).await?;
        Ok(([of_kured, reasons].concat(), [unawaited, warnings].concat()))
    }

    /// Returns whether a node of the batch is out of service already, because it has not passed its test.
    fn has_held_node(&self, marked: &[Node]) -> bool {
        marked.iter().any(|node| node.is_held() && self.batch.contains(&node.metadata.name))
    }

    /// Checks databases and storage. A cluster that is down, or broken, is not waited for.
    async fn look_for_data(&self, api: &Api, data: &mut Data) -> (Vec<Reason>, Vec<String>) {
        if api.ready().await.is_err() {
            return Default::default();
        }
        let unawaited = kured::try_take(self.context, api).await;
        if self.has_held_node(&node::marked_for_test(api).await.unwrap_or_default()) {
            return (Vec::new(), unawaited);
        }
        let (reasons, warnings) = data.of_operators().await;
        (reasons, [unawaited, warnings].concat())
    }

    /// Checks that the cluster can do without a member whose host has no control plane. No node goes down with it.
    async fn look_for_etcd(&self, api: &Api) -> Vec<Reason> {
        let context = self.context;
        let mut reasons = standalone_etcd_problems(context).await;
        reasons
            .extend(api.ready().await.err().map(|error| format!("the API is not ready: {error}")));
        reasons.extend(self.alerts().await);
        reasons.into_iter().map(Reason::safety).collect()
    }

    async fn alerts(&self) -> Vec<String> {
        let Self { settings, context, .. } = self;
        match settings.prometheus_url.as_ref().filter(|url| !url.0.is_empty()) {
            Some(url) => alerts::reasons(context, &url.0, &settings.prometheus_query.0).await,
            None => Vec::new(),
        }
    }

    async fn look_for(
        &self,
        conditions: Conditions,
        api: &Api,
        leaders: &mut Leaders,
        data: &mut Data,
    ) -> Result<(Vec<Reason>, Vec<String>), Error> {
        let new = NewKubelets::find(self.context, &self.planes).await;
        let is_drain = conditions == Conditions::Drain;
        let has_worker = self.batch.iter().any(|host| self.workers.contains(host));
        let nodes = if is_drain || has_worker { node::all(api).await? } else { Vec::new() };
        let of_drain = async {
            if !is_drain {
                return Ok(Vec::new());
            }
            let is_plane = self.batch.iter().any(|host| self.planes.contains(host));
            let (before, ignored) = (self.demands.start.as_ref(), &self.demands.ignored);
            let (leaders, addons, workloads, data) = tokio::join!(
                leaders.missing(api, is_plane || new.may_be_electing),
                addons::reasons(api, &nodes, before, ignored),
                workloads::reasons(api, &self.demands),
                data.reasons(&self.settings.wait_for_objects),
            );
            let leaders = leaders
                .into_iter()
                .map(|name| Reason::safety(format!("{name} does not hold its Lease yet")));
            Ok::<Vec<_>, Error>(leaders.chain(addons?).chain(workloads?).chain(data?).collect())
        };
        let (safety, of_drain) = tokio::join!(self.safety(api, &new, &nodes), of_drain);
        let (reasons, warning) = safety?;
        let reasons = reasons.into_iter().map(Reason::safety).chain(of_drain?);
        Ok((reasons.collect(), warning.into_iter().collect()))
    }

    /// Returns the reasons why the cluster cannot do without the batch, and a warning.
    async fn safety(
        &self,
        api: &Api,
        new: &NewKubelets,
        nodes: &[Node],
    ) -> Result<(Vec<String>, Option<String>), Error> {
        let Self { settings, context, planes, workers, batch, kubelet, .. } = self;
        let mut reasons: Vec<_> = new.reasons().collect();
        let mut slow = None;
        if let Some(plane) = batch.iter().find(|host| planes.contains(host)) {
            // A rollback takes nothing away from a node that is down already, and may be what brings it back.
            let is_down = settings.rollback.0
                && context
                    .call(plane, KubeletStatus::call())
                    .await
                    .is_ok_and(|status| status.lacks_api_server);
            match etcd(context, plane).await {
                Ok(Some(etcd))
                    if is_down
                        && !etcd
                            .members
                            .iter()
                            .any(|member| member.name == *plane && member.healthy) => {}
                Ok(Some(etcd)) => {
                    refuse_split(context, planes, &etcd).await?;
                    reasons.extend(etcd_problems(&etcd));
                    // kubeadm waits for etcd, but not when only the kubelet is upgraded, or in other procedures.
                    let is_for_kubeadm = kubelet.is_none() && settings.conditions.is_none();
                    let is_known = context.clusters().slow_disks.lock().await.contains(plane);
                    slow = slow_etcd(plane, &etcd).filter(|_| is_for_kubeadm && !is_known);
                }
                // etcd is external; the readiness of the API servers covers it.
                Ok(None) => {}
                Err(why) => reasons.push(why),
            }
            let others = planes.iter().filter(|host| *host != plane);
            if !is_down {
                reasons.extend(apiservers(context, api, others).await);
            }
        } else if !new.recent.is_empty() {
            reasons.extend(apiservers(context, api, new.recent.iter()).await);
        }
        // In check mode, the API servers have not been upgraded.
        if let Some(kubelet) = kubelet.filter(|_| !context.check) {
            reasons.extend(outdated_apiservers(api, kubelet).await);
        }
        if let Some(host) = control_plane_among(nodes, workers, batch) {
            return Err(settings.unknown_role(host));
        }
        let mut counted = workers.clone();
        counted.retain(|worker| self.limit.is_some() || !settings.absent.0.contains(worker));
        reasons.extend(availability_problem(nodes, &counted, batch, self.limit));
        reasons.extend(self.alerts().await);
        Ok((reasons, slow))
    }
}

impl UpgradeGuard {
    /// Checks the arguments and the batch, and locks the cluster.
    async fn gate<'a>(&'a self, context: &'a Context) -> Result<Gate<'a>, Error> {
        let Roles { control_planes: planes, workers } =
            Roles::from_groups(context, &self.control_planes.0, &self.workers.0);
        let batch = cluster::hosts_in(context, "ansible_play_batch");
        if self.conditions == Some(Conditions::Etcd) {
            if batch.len() > 1 {
                return Err(Error::failed(format!(
                    "cannot restart several members of etcd at once: the batch contains {}",
                    batch.join(", ")
                )));
            }
        } else if let Some(host) =
            batch.iter().find(|host| !planes.contains(host) && !workers.contains(host))
        {
            return Err(self.unknown_role(host));
        }
        let (limit, kubelet) = (self.limit(workers.len())?, self.kubelet_version()?);
        let default = if kubelet.is_some() { Conditions::Drain } else { Conditions::Components };
        let conditions = self.conditions.unwrap_or(default);
        let api = cluster::api(context).await?;
        let down: Vec<_> = batch.iter().filter(|host| planes.contains(host)).cloned().collect();
        if conditions != Conditions::Data {
            if down.len() > 1 {
                return Err(Error::failed(format!(
                    "cannot upgrade several control plane nodes at once: the batch contains {}",
                    down.join(", ")
                )));
            }
            if !context.check {
                // The following tasks change hosts, so lock the cluster now.
                lock::enter(context).await?;
            }
        }
        let demands = self.demands(context, &api, conditions).await?;
        let names = context.node_names().await;
        let (planes, workers, batch) =
            (names.nodes(&planes), names.nodes(&workers), names.nodes(&batch));
        let settings = self;
        Ok(Gate {
            settings,
            context,
            api,
            conditions,
            planes,
            workers,
            batch,
            limit,
            kubelet,
            demands,
        })
    }

    fn limits(&self) -> Limits {
        let health = self.health_timeout.map(Number::seconds);
        Limits::new(self.timeout.seconds(), self.extend_timeout.0, health)
    }

    /// Returns the objects that have to work before a drain.
    async fn demands(
        &self,
        context: &Context,
        api: &Api,
        conditions: Conditions,
    ) -> Result<Demands, Error> {
        let (before, ignored) = (self.health_before.as_ref(), &self.health_ignore.0);
        let mut demands =
            Expectation { before, ignored, findings: &self.ignore.0 }.demands(context)?;

        let awaits_earlier = |run: &Arc<Run>| {
            run.procedure.is_upgrade()
                || run.procedure == ProcedureKind::Maintenance && run.has_drained
        };
        if conditions == Conditions::Drain
            && demands.start.is_some()
            && let Some(run) = context.run().filter(awaits_earlier)
        {
            demands.stored = context.clusters().baseline.load(api, &run).await?;
        }
        Ok(demands)
    }

    /// Returns the error for a host that would be taken down without the checks for its role.
    fn unknown_role(&self, host: &str) -> Error {
        let (planes, workers) = (&self.control_planes.0, &self.workers.0);
        Error::Failed(hinted!(
            "cannot check whether {host} can be taken down: the group '{planes}' must contain all control plane \
             nodes, and '{workers}' the workers";
            hint: "correct the inventory, or set the arguments control_planes and workers to the names of its groups"
        ))
    }

    fn kubelet_version(&self) -> Result<Option<Version>, Error> {
        let Some(Text(text)) = self.kubelet_version.as_ref().filter(|text| !text.0.is_empty())
        else {
            return Ok(None);
        };
        Version::parse(text).map(Some).ok_or_else(|| {
            Error::failed(format!(
                "invalid kubelet_version '{text}': expected a version such as 1.21.2"
            ))
        })
    }

    fn limit(&self, workers: usize) -> Result<Option<usize>, Error> {
        let text = self.max_unavailable.as_ref().map_or("", |text| &text.0);
        max_unavailable(text, workers).map_err(Error::failed)
    }
}

/// Returns the number of workers that may be unavailable; `None` if the text is empty.
pub(crate) fn max_unavailable(text: &str, workers: usize) -> Result<Option<usize>, String> {
    if text.is_empty() {
        return Ok(None);
    }
    serial::size(text, workers).map(Some).ok_or_else(|| {
        format!("invalid max_unavailable '{text}': expected a number or a percentage (25%)")
    })
}
