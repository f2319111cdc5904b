//! Module `upgrade_guard`: delays a batch until its nodes can be taken down safely.

mod conditions;

use std::sync::Arc;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use self::conditions::{Gate, Look};
use super::data::Data;
use super::reason::{Kind, Limits, Reason};
use super::workloads::Expectation;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Outcome, Repeat, hinted,
};
use crate::kubernetes::Api;
use crate::kubernetes::conditions::Condition;
use crate::kubernetes::health::Demands;
use crate::kubernetes::leaders::Leaders;
use crate::kubernetes::operators::Operators;
use crate::kubernetes::poll::Poll;
use crate::playbook::serial;
use crate::upgrade::cluster::{self, ClusterContext, Roles, alerts, lock, stop};
use crate::upgrade::precheck::{Ignore, Tolerated};
use crate::upgrade::run::{Fact, ProcedureKind, Run};
use kup_host::lists::first_clauses;
use kup_host::module_utils::args::{Flag, Number, Text, TextList};
use kup_host::module_utils::{Protection, Provider};
use kup_host::version::Version;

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
    #[serde(default = "cluster::default_timeout")]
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
            let Look { mut reasons, mut warnings } =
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
