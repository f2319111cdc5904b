//! Module `k8s_health`: finds objects that do not work, and those that worked before.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Outcome, Repeat,
};
use crate::events::UNHEALTHY;
use crate::kubernetes::health::{self, Damage, Health, Unhealthy};
use crate::kubernetes::patience::Patience;
use crate::kubernetes::poll::Poll;
use crate::kubernetes::{Api, pod};
use crate::upgrade::cluster;
use crate::upgrade::guard::workloads::{TIME_TO_RECOVER, baseline, record_damage};
use crate::upgrade::precheck::{Id, Ignore};
use kup_host::module_utils::args::{Flag, Number, TextList};
use kup_host::module_utils::{Milestone, Proof, Protection, Provider, SchemaOf, schema_of};

/// Longest interval between checks while objects may recover.
const PAUSE: Duration = Duration::from_secs(3);
/// Time for which an optional baseline waits for the API.
const OPTIONAL_PATIENCE: Duration = Duration::from_secs(15);
/// Number of objects that the message names.
const NAMED: usize = 10;

/// Checks Deployments, StatefulSets, DaemonSets, Jobs, Services, Ingresses, PersistentVolumeClaims,
/// webhooks and API services. The result lists the unhealthy ones with their reasons. With `before`, the task
/// fails if an object was healthy then and is not any more, or if a workload has [fewer ready pods](guard.md#health).
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct K8sHealth {
    /// Registered result of an earlier task with this module. Default: nothing is compared.
    before: Option<Json>,
    /// Patterns for objects to ignore, matched against `NAMESPACE/KIND.GROUP/NAME`, such as
    /// `test/*` or `shop/jobs.batch/import-*`. Default: none.
    #[serde(default)]
    ignore: TextList,
    /// Time in seconds for objects to recover before the task fails. Default: 0.
    #[serde(default)]
    timeout: Number,
    /// Count `timeout` from the last progress, such as another ready pod. Default: false.
    #[serde(default)]
    extend_timeout: Flag,
    /// Accept DaemonSets that are being rolled out, as kube-proxy is after an upgrade of the control plane, as soon as
    /// another node has a ready pod of the new version. Default: false.
    #[serde(default)]
    accept_rollouts: Flag,
    /// List the unhealthy objects in the summary of the run. Default: false.
    #[serde(default)]
    report: Flag,
    /// With `before`, the use of [the record](../guides/failed-upgrade.md#a-second-try) of objects that runs have seen break. Default: none.
    damage: Option<DamageUse>,
    /// Findings that the precheck ignores: objects of `still-broken` leave that record. Default: none.
    #[serde(default)]
    ignore_findings: TextList,
    /// Without `before`, succeed also if the API does not answer, and tell so in the summary. Default: false.
    #[serde(default)]
    optional: Flag,
    /// Without `before`: etcd has just been restored, so the run does not demand what is unhealthy in its data. Default: false.
    #[serde(default)]
    restored: Flag,
    /// Without `before`, nodes that do not come back. The run does not demand their workloads. Default: none.
    #[serde(default)]
    lost_nodes: TextList,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum DamageUse {
    /// Keep it up to date.
    Recorded,
    /// Also fail for its objects.
    Fails,
}

/// The health before the first change of a run.
pub(crate) struct Baseline {
    pub result: Map<String, Json>,
}

impl Action for K8sHealth {
    const DECLARATION: Declaration =
        Declaration::new("k8s_health", Repeat::Reads, Locking::None, ClusterEffect::None)
            .providing(Protection::Baseline, Provider::Without(&["before", "kubeconfig"]));
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Health>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if self.before.is_some() {
            return Box::pin(self.compare(context)).await;
        }

        match Box::pin(self.read(context)).await {
            Err(error) if self.optional.0 => {
                let reason = error.message().lines().next().unwrap_or_default().to_owned();
                let outcome = Outcome::default().proving(Protection::Baseline.impossible(&reason));
                Ok(outcome.with_milestones([Milestone::without(Protection::Baseline, reason)]))
            }
            result => result,
        }
    }
}

impl K8sHealth {
    async fn read(&self, context: &Context) -> Result<Outcome, Error> {
        let mut api = cluster::api(context).await?;
        if self.optional.0 {
            api = api.with_patience(OPTIONAL_PATIENCE);
        }
        let health = Health::read_baseline(&api).await?.without(&self.ignore.0);
        let outcome = self.with_report(outcome(&health, &[], None)?, &health);
        if context.access.kubeconfig.is_some() {
            return Ok(outcome);
        }

        let baseline = Baseline { result: outcome.result.clone() };
        Ok(outcome.proving(baseline).proving(Proof::Lost(self.lost(&api, &health).await?)))
    }

    /// Returns the workloads and Services that the run cannot bring back.
    async fn lost(&self, api: &Api, health: &Health) -> Result<BTreeSet<String>, Error> {
        let mut lost: BTreeSet<_> = health
            .unhealthy
            .iter()
            .filter(|_| self.restored.0)
            .map(Unhealthy::short_name)
            .collect();
        if !self.lost_nodes.0.is_empty() {
            let pods = pod::all(api)
                .await?
                .into_iter()
                .filter(|pod| self.lost_nodes.0.contains(&pod.spec.node_name));
            lost.extend(pods.filter_map(|pod| pod.workload()));
        }
        Ok(lost)
    }

    /// Returns whether this run has accepted the state of an object.
    fn is_excused(&self, one: &Unhealthy, before: Option<&Health>) -> bool {
        self.accept_rollouts.0 && one.rolled_out.is_some()
            || before.is_some_and(|before| before.lost.contains(&one.short_name()))
    }

    fn with_report(&self, outcome: Outcome, health: &Health) -> Outcome {
        let lines: Vec<_> = health.unhealthy.iter().map(Unhealthy::line).collect();
        if self.report.0 { outcome.with(UNHEALTHY, lines) } else { outcome }
    }

    /// Waits until everything works that worked before.
    async fn compare(&self, context: &Context) -> Result<Outcome, Error> {
        let api = cluster::api(context).await?;
        let before = baseline(self.before.as_ref())?;
        let accepted = Ignore::from_names(&self.ignore_findings.0).map_err(Error::failed)?;
        let record = self.damage.filter(|_| context.access.kubeconfig.is_none());
        let demanded = if record == Some(DamageUse::Fails) {
            Damage::read(&api).await?
        } else {
            Damage::default()
        };

        let timeout = self.timeout.seconds();
        let mut patience = Patience::new(timeout, self.extend_timeout.0);
        let mut rollouts = Rollouts::default();
        let poll = Poll::unlimited(PAUSE).with_backoff();
        loop {
            let health = match &before {
                Some(before) => Health::read_since(&api, before).await?,
                None => Health::read(&api).await?,
            };
            let health = health.without(&self.ignore.0);
            let mut broken =
                before.as_ref().map(|before| health.broken_since(before)).unwrap_or_default();
            let mut unaccepted = health.clone();
            unaccepted.unhealthy.retain(|one| {
                !accepted.iter().any(|finding| finding.covers(Id::StillBroken, &one.object))
            });

            // With many nodes, a rollout takes hours.
            if rollouts.advance(&broken) {
                patience = Patience::new(timeout, self.extend_timeout.0);
            }
            patience.observe(broken.iter().map(Unhealthy::state));
            if self.accept_rollouts.0 {
                broken.retain(|one| !rollouts.is_advancing(one));
            }
            let startup = health::startup(&api, &broken).await?;
            if startup.is_some() {
                patience.prolong();
            }

            // The objects of an earlier run have had their time.
            let earlier: Vec<_> = demanded
                .remaining(&unaccepted)
                .filter(|one| !self.is_excused(one, before.as_ref()))
                .cloned()
                .collect();
            let has_ended = patience.has_expired()
                || broken.is_empty() && (earlier.is_empty() || poll.elapsed() >= TIME_TO_RECOVER);
            if record.is_some() && (has_ended || poll.elapsed() >= TIME_TO_RECOVER) {
                unaccepted
                    .unhealthy
                    .retain(|one| !self.is_excused(one, before.as_ref()) || broken.contains(one));
                record_damage(context, &api, &unaccepted, before.as_ref()).await;
            }
            if has_ended {
                let outcome =
                    self.with_report(outcome(&health, &broken, before.as_ref())?, &health);
                return if earlier.is_empty() { Ok(outcome) } else { Err(still_broken(&earlier)) };
            }

            let cause = startup.map(|startup| format!("; {startup}")).unwrap_or_default();
            context.progress(format!(
                "waiting for {}{cause}",
                named(if broken.is_empty() { &earlier } else { &broken })
            ));
            poll.pause_before(patience.deadline()).await;
        }
    }
}

/// DaemonSets that are being rolled out.
#[derive(Default)]
struct Rollouts {
    /// Number of nodes that have the change, by object.
    nodes: BTreeMap<String, i64>,
    /// Objects for which this number has grown.
    advancing: BTreeSet<String>,
}

impl Rollouts {
    /// Returns whether a change has arrived on more nodes than the last time.
    fn advance(&mut self, broken: &[Unhealthy]) -> bool {
        let mut has_advanced = false;
        for one in broken {
            let Some(now) = one.rolled_out else { continue };
            let before = self.nodes.insert(one.object.clone(), now);
            if before.is_some_and(|before| now > before) {
                self.advancing.insert(one.object.clone());
                has_advanced = true;
            }
        }
        has_advanced
    }

    fn is_advancing(&self, one: &Unhealthy) -> bool {
        one.rolled_out.is_some() && self.advancing.contains(&one.object)
    }
}

/// Lists the unhealthy objects, one in each line, below a sentence that tells since when.
fn lines(health: &Health, before: Option<&Health>) -> Vec<String> {
    let was_unhealthy = |one: &&Unhealthy| {
        before.is_some_and(|it| it.unhealthy.iter().any(|old| old.object == one.object))
    };
    let (old, new): (Vec<_>, Vec<_>) = health.unhealthy.iter().partition(was_unhealthy);
    let groups = [
        ("These objects did not work at the start of this run either:", old),
        ("These objects do not work:", new),
    ];
    let lines =
        groups.into_iter().filter(|(_, all)| !all.is_empty()).flat_map(|(sentence, all)| {
            let objects = all.into_iter().map(Unhealthy::line);
            [sentence.to_owned()].into_iter().chain(objects)
        });
    lines.collect()
}

fn outcome(
    health: &Health,
    broken: &[Unhealthy],
    before: Option<&Health>,
) -> Result<Outcome, Error> {
    let msg = match (broken.len(), health.unhealthy.len()) {
        (0, 0) => format!("all {} objects are healthy", health.checked),
        (0, count) => format!("{count} of {} objects are unhealthy", health.checked),
        (1, _) => format!("1 object was healthy before and is not any more: {}", named(broken)),
        (count, _) => {
            format!("{count} objects were healthy before and are not any more: {}", named(broken))
        }
    };
    let Outcome { result, .. } = Outcome::from_output(health);
    if broken.is_empty() {
        return Ok(Outcome { result, ..Outcome::default() }
            .with("msg", msg)
            .with("lines", lines(health, before)));
    }
    Err(Failure { msg, changed: false, result, ..Failure::default() }
        .with("broken", json!(broken))
        .into())
}

fn still_broken(objects: &[Unhealthy]) -> Error {
    let names: Vec<_> = objects.iter().map(|one| one.object.as_str()).collect();
    let msg = format!(
        "these objects broke during an earlier run, and are still broken: {}\nhint: repair them or roll back; to accept them as they are, add -e health_ignore={}",
        named(objects),
        names.join(",")
    );
    Failure::new(msg).with("broken", json!(objects)).into()
}

fn named(objects: &[Unhealthy]) -> String {
    let named = objects.iter().take(NAMED).map(Unhealthy::line);
    let mut text = named.collect::<Vec<_>>().join("; ");
    if let Some(more) = objects.len().checked_sub(NAMED).filter(|more| *more > 0) {
        text += &format!("; and {more} more");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rollout_advances_when_another_node_has_the_change() {
        let mut rollouts = Rollouts::default();
        let mut seen = |rolled_out: Option<i64>| {
            let object = "kube-system/daemonsets.apps/kube-proxy".to_owned();
            let mut broken = [Unhealthy::new(object, String::new())];
            broken[0].rolled_out = rolled_out;
            (rollouts.advance(&broken), rollouts.is_advancing(&broken[0]))
        };
        assert_eq!(seen(Some(0)), (false, false));
        // The first new pod is not ready.
        assert_eq!(seen(Some(0)), (false, false));
        assert_eq!(seen(Some(1)), (true, true));
        assert_eq!(seen(Some(1)), (false, true));
        // All nodes have it, but a pod is not ready.
        assert_eq!(seen(None), (false, false));
    }
}
