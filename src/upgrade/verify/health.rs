//! Module `k8s_health`: finds objects that do not work, and those that worked before.

use std::collections::BTreeSet;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::verification::Verification;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Outcome, Repeat,
};
use crate::events::{Event, UNHEALTHY};
use crate::kubernetes::health::{
    Baseline, Comparison, Demands, Health, Reach, Survey, Unhealthy, describe, recovery,
};
use crate::kubernetes::versions::Versions;
use crate::kubernetes::{Api, Node, node, pod};
use crate::upgrade::cluster::{self, ClusterContext, baseline, reach};
use crate::upgrade::guard::workloads::Expectation;
use crate::upgrade::precheck::Id;
use crate::upgrade::rollback::objects::Recorded;
use crate::upgrade::run::{Fact, ProcedureKind, Run, StoredBaseline};
use kup_host::module_utils::args::{Flag, Number, TextList};
use kup_host::module_utils::{Milestone, Proof, Protection, Provider, SchemaOf, schema_of};
use kup_node::certificate::minute;

/// Time for which an optional baseline waits for the API.
const OPTIONAL_PATIENCE: Duration = Duration::from_secs(15);

/// Checks Deployments, StatefulSets, DaemonSets, Jobs, Services, Ingresses, PersistentVolumeClaims,
/// webhooks and API services. The result lists the unhealthy ones with their reasons. With `before`, the task
/// fails if an object was healthy then and is not any more, or if a workload has [fewer ready pods](guard.md#health).
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct K8sHealth {
    /// Registered result of an earlier task with this module. In the built-in playbooks, `baseline` or an empty value stands for
    /// [the baseline](guard.md#health). Default: nothing is compared.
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
    /// With `before`, run [the verification](guard.md#the-verification) that ends each procedure now, and give moved pods this many
    /// seconds to crash. Default: only compare.
    settle: Option<Number>,
    /// With `settle`, also try lookups, connections and kubelets. Default: true.
    #[serde(default = "Flag::yes")]
    exercise: Flag,
    /// List the unhealthy objects in the summary of the run. Default: false.
    #[serde(default)]
    report: Flag,
    /// With `before`, the use of [the cluster's baseline](../guides/failed-upgrade.md#a-second-try). Default: as the procedure needs it in
    /// the built-in playbooks; elsewhere none.
    damage: Option<DamageUse>,
    /// Findings that the precheck ignores: objects of `still-broken` leave that baseline. Default: none.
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

/// The health before the first change of a run, as playbooks see it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct StartHealth {
    #[serde(flatten)]
    pub health: Health,
    #[serde(default)]
    msg: String,
    #[serde(default)]
    lines: Vec<String>,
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
        let look = async {
            let survey = Survey::read(&api).await?;
            survey.reference(&api).await.map(|health| (survey, health))
        };
        let (looked, reach) =
            futures::future::join(Box::pin(look), Box::pin(self.reach(context, &api))).await;
        let (survey, mut health) = looked?;
        health.reach = reach;

        let health = health.without(&self.ignore.0);
        let start = StartHealth { msg: summary(&health), lines: lines(&health, None), health };
        let outcome = self.with_report(Outcome::from_output(&start), &start.health);
        if context.access.kubeconfig.is_some() {
            return Ok(outcome);
        }

        if let Some(run) = context.run() {
            self.own_demands(context)?;
            self.keep_stored(context, &run, &api, &survey.nodes).await;
        }
        let lost = self.lost(&api, &start.health).await?;
        Ok(outcome.proving(start).proving(Proof::Lost(lost)))
    }

    /// Measures the lookups, connections and kubelets that the verification of a procedure demands.
    async fn reach(&self, context: &Context, api: &Api) -> Reach {
        let Some(run) = context.run().filter(|_| !context.check) else { return Reach::new() };
        if self.restored.0 {
            return run.before_restore.clone().unwrap_or_default().reach.clone();
        }
        if self.optional.0 && api.ready().await.is_err() {
            return Reach::new();
        }
        context.node_names().await;
        reach::measure(context, api).await
    }

    /// Reads the cluster's baseline before a restore of etcd can replace it, and writes it back after one.
    async fn keep_stored(&self, context: &Context, run: &Run, api: &Api, nodes: &[Node]) {
        let stored = &context.clusters().baseline;
        if self.restored.0 {
            return baseline::warn_unless_stored(
                &context.session,
                stored.write_back(api, run).await,
            );
        }
        // The steps that need the baseline read it again, and report an error.
        let Ok(baseline) = stored.load(api, run).await else { return };
        if self.optional.0 {
            context.record(&Fact::StoredBaseline(StoredBaseline { baseline }.into()));
        } else {
            Box::pin(adopt(context, api, baseline, nodes)).await;
        }
    }

    /// Returns what the task demands, and lets the baseline and the last look of the run leave out the same objects.
    fn own_demands(&self, context: &Context) -> Result<Demands, Error> {
        let (before, findings) = (self.before.as_ref(), &self.ignore_findings.0);
        let demands = Expectation { before, ignored: &self.ignore.0, findings }.demands(context)?;

        let (ignored, accepted) = (demands.ignored.clone(), demands.accepted.clone());
        context.record(&Fact::Exceptions { ignored, accepted });
        Ok(demands)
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

    fn with_report(&self, outcome: Outcome, health: &Health) -> Outcome {
        let lines: Vec<_> = health.unhealthy.iter().map(Unhealthy::line).collect();
        if self.report.0 { outcome.with(UNHEALTHY, lines) } else { outcome }
    }

    /// Waits until everything works that worked before.
    async fn compare(&self, context: &Context) -> Result<Outcome, Error> {
        let api = cluster::api(context).await?;
        let run = context.run();
        let damage = self.damage.filter(|_| context.access.kubeconfig.is_none());
        let awaits_earlier = match damage {
            Some(damage) => damage == DamageUse::Fails,
            None => run.as_ref().is_some_and(|run| run.procedure.demands_repairs()),
        };
        let demands = self.demands(context, &api, awaits_earlier).await?;

        let options = recovery::Options {
            timeout: self.timeout.seconds(),
            extends: self.extend_timeout.0,
            accepts_rollouts: self.accept_rollouts.0,
            awaits_earlier,
        };
        let progress = |text| context.progress(text);
        let (survey, comparison) = match self.settle.filter(|_| !context.check) {
            None => Box::pin(recovery::wait(&api, &demands, options, progress)).await?,
            Some(settle) => {
                let (session, settle) = (&*context.session, settle.seconds());
                let verification = Verification {
                    leases: None,
                    session,
                    api: &api,
                    demands: &demands,
                    options,
                    settle,
                    exercises: self.exercise.0,
                    is_restored: false,
                    progress: &progress,
                };
                Box::pin(verification.run()).await?
            }
        };
        // A procedure stores what it has seen at its end.
        if damage.is_some() && run.is_none() {
            baseline::record(context, &api, &demands, &survey).await;
        }

        let health = survey.health.without(&self.ignore.0);
        if let Some(msg) = failure(&comparison, &demands) {
            let Outcome { result, .. } = Outcome::from_output(&health);
            let broken = [comparison.broken, comparison.still_broken].concat();
            return Err(Failure { msg, result, ..Failure::default() }
                .with("broken", json!(broken))
                .into());
        }
        let outcome = Outcome::from_output(&health)
            .with("msg", summary(&health))
            .with("lines", lines(&health, demands.start.as_ref()))
            .with_warnings(comparison.suspect.iter().map(Unhealthy::line).collect());
        Ok(self.with_report(outcome, &health))
    }

    async fn demands(
        &self,
        context: &Context,
        api: &Api,
        awaits_earlier: bool,
    ) -> Result<Demands, Error> {
        let mut demands = self.own_demands(context)?;
        context.record(&Fact::Compared { demands_repairs: awaits_earlier });
        if !awaits_earlier {
            return Ok(demands);
        }

        let clusters = context.clusters();
        demands.stored = clusters.baseline.load(api, &clusters.run()).await?;
        // A verification on its own has no earlier task that would look on the hosts.
        if context.run().is_some_and(|run| run.procedure == ProcedureKind::Verification) {
            let nodes = node::all(api).await?;
            demands.stored = Box::pin(adopt(context, api, demands.stored, &nodes)).await;
        }
        Ok(demands)
    }
}

/// Takes over the baseline of an unfinished upgrade that release 0.4.0 has begun, unless the cluster's has an upgrade. Returns the
/// one that counts.
async fn adopt(
    context: &Context,
    api: &Api,
    stored: Option<Baseline>,
    nodes: &[Node],
) -> Option<Baseline> {
    if stored.as_ref().is_some_and(|stored| stored.upgrade.is_some()) {
        return stored;
    }
    match baseline_on_hosts(context, api, nodes).await {
        Ok(Some(adopted)) => {
            context.record(&Fact::AdoptedBaseline(adopted.clone().into()));
            return Some(adopted);
        }
        Ok(None) => {}
        Err(error) => {
            let text =
                format!("cannot look for an unfinished upgrade on the hosts: {}", error.message());
            context.session.events.emit(Event::Warning { text });
        }
    }
    stored
}

async fn baseline_on_hosts(
    context: &Context,
    api: &Api,
    nodes: &[Node],
) -> Result<Option<Baseline>, Error> {
    let versions = Versions::read(api, nodes).await?;
    if versions.oldest == versions.newest {
        return Ok(None);
    }
    let recorded = Recorded::read(context, versions.oldest).await?;
    let health = recorded.and_then(|recorded| recorded.health());
    Ok(health.map(|health| Baseline::from_earlier_release(health, versions)))
}

/// Returns the message for objects that have not recovered.
pub(crate) fn failure(comparison: &Comparison, demands: &Demands) -> Option<String> {
    let Comparison { broken, still_broken, .. } = comparison;
    let of_this_run = match broken.len() {
        0 => None,
        1 => Some("1 object was healthy before and is not any more".to_owned()),
        count => Some(format!("{count} objects were healthy before and are not any more")),
    };
    let of_this_run = of_this_run.map(|sentence| format!("{sentence}: {}", describe(broken)));
    if still_broken.is_empty() {
        return of_this_run;
    }

    let since = demands.stored.as_ref().and_then(Baseline::since);
    let since = since.map(|at| format!("; they worked at {}", minute(at))).unwrap_or_default();
    let names: Vec<_> = still_broken.iter().map(|one| one.object.as_str()).collect();
    let earlier = format!(
        "these objects broke during an earlier run or after it ({}{since}): {}\n\
         hint: repair them or roll back; to accept them as they are, add -e health_ignore={}",
        Id::StillBroken,
        describe(still_broken),
        names.join(",")
    );
    Some(of_this_run.into_iter().chain([earlier]).collect::<Vec<_>>().join("\n"))
}

fn summary(health: &Health) -> String {
    match health.unhealthy.len() {
        0 => format!("all {} objects are healthy", health.checked),
        count => format!("{count} of {} objects are unhealthy", health.checked),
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
