//! Module `kubectl_drain`: cordons, drains and restores nodes through the API.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use futures::FutureExt;
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::{Map, json};
use tokio::sync::Notify;

use super::cordons::{self, cordon, uncordon};
use super::outcomes::{self, drained, undrained};
use super::progress::Reporter;
use super::results::{Completed, Evictions, Named, Preview, Remaining};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Milestone, Outcome, Part, Repeat,
};
use crate::kubernetes::drain::consent::{self, Consent};
use crate::kubernetes::drain::handover;
use crate::kubernetes::drain::order::{Order, PodGroup};
use crate::kubernetes::drain::precedence::Place;
use crate::kubernetes::drain::{self, DrainError, DrainResult, Options, PodStatus, Survivor};
use crate::kubernetes::node_test::Measurement;
use crate::kubernetes::{Api, health, node, recreation};
use crate::upgrade::cluster::k8s::drain_arguments::DrainArguments;
use crate::upgrade::cluster::selectors::Selectors;
use crate::upgrade::cluster::stop::leave_node;
use crate::upgrade::cluster::{self, ClusterContext, lock};
use crate::upgrade::precheck::{self, DrainSettings};
use crate::upgrade::run::Fact;
use kup_host::module_utils::args::{Flag, Number, TextList};
use kup_host::module_utils::{Needs, Proof, Protection, Provider, SchemaOf, schema_of};

/// Cordons a node, drains it, or restores its previous scheduling state.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct KubectlDrain {
    /// Name of the node. Default: that of the host.
    #[serde(alias = "node")]
    #[schemars(extend("x-aliases" = ["node"]))]
    pub(crate) name: Option<String>,
    /// Operation to perform.
    pub(crate) state: State,
    /// The account has no right to the cluster lock; set by `k8s_drain`.
    #[serde(skip)]
    pub(crate) is_unlocked: bool,
    /// Every pod without a controller is refused at once, and no loss is looked for; set by `k8s_drain`.
    #[serde(skip)]
    pub(crate) is_like_ansible: bool,
    /// Ignore pods managed by a DaemonSet. If false, such pods make the drain fail. Default: true.
    #[serde(default = "Flag::yes")]
    pub(crate) ignore_daemonsets: Flag,
    /// Evict pods with emptyDir volumes, whose data is lost. If false, such pods make the drain
    /// fail. Default: false.
    #[serde(default, alias = "delete_local_data")]
    #[schemars(extend("x-aliases" = ["delete_local_data"]))]
    pub(crate) delete_emptydir_data: Flag,
    /// Evict pods without a controller, which would not be recreated. If false, such pods make the
    /// drain fail; with a `timeout`, it first waits for those that can finish. Default: false.
    #[serde(default)]
    pub(crate) force: Flag,
    /// Grace period for each pod in seconds; -1 uses that of the pod. Default: -1.
    #[serde(default = "default_grace_period")]
    pub(crate) grace_period: Number,
    /// Time limit of the drain in seconds; 0 waits without a limit. Default: 0.
    #[serde(default)]
    pub(crate) timeout: Number,
    /// Count `timeout` from the last progress: a pod has ended or is within its grace period, or a budget has more healthy
    /// pods. Pods of databases and storage then have an hour. Default: false.
    #[serde(default)]
    pub(crate) extend_timeout: Flag,
    #[serde(flatten)]
    pub(crate) common: DrainArguments,
    /// Seconds for which the last ready pod of a Service or a StatefulSet waits for another one, at most half of a `timeout` that is not
    /// extended. They count from the end of its pull or startup probe. 0 evicts all pods at once, also those that cannot come back. Default: 180.
    #[serde(default = "default_replacement_timeout")]
    pub(crate) replacement_timeout: Number,
    /// Label selector of the pods to evict. Default, also if it is empty: all pods.
    #[serde(default, alias = "pod_selectors", deserialize_with = "pod_selectors")]
    #[schemars(extend("x-aliases" = ["pod_selectors"]))]
    pub(crate) pod_selector: Selectors,
    /// Delete pods instead of evicting them, which bypasses PodDisruptionBudgets. Default: false.
    #[serde(default)]
    pub(crate) disable_eviction: Flag,
    /// Time in seconds to wait for a PodDisruptionBudget before `budget_policy` applies. Default:
    /// 0.
    #[serde(default)]
    pub(crate) budget_timeout: Number,
    /// Pods that are evicted one group after another, such as `[{labels: {app: web}}, {max_priority: 1000}]`. Those in no
    /// group are evicted last. Default: one group.
    #[serde(default, deserialize_with = "pod_groups")]
    pub(crate) order: Vec<PodGroup>,
    /// Pods that are not evicted, such as running jobs: the drain begins when they have finished. Default: none.
    #[serde(default, deserialize_with = "pod_groups")]
    pub(crate) wait_for: Vec<PodGroup>,
    /// Seconds to wait until the volumes of the evicted pods are detached from the node, so that the pods can start on
    /// others. A warning names those that stay attached. Default: 0, which does not look at them.
    #[serde(default)]
    pub(crate) volume_timeout: Number,
    /// Restart the kubelet on the task's host once, if it has not ended evicted pods within their grace period. After an
    /// outage of the API, it may not look at its pods for more than a minute. Default: false.
    #[serde(default)]
    pub(crate) restart_kubelet: Flag,
    /// Result `worked` of `node_test`. After the drain, the node is restored only if it passes that test. Default: none.
    #[schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")]
    pub(crate) worked: Option<Measurement>,
    /// Findings that the precheck ignores. A pod that cannot come back, or whose eviction loses data or work for good, is
    /// evicted only if its finding is among them. Default: the variable `precheck_ignore`.
    pub(crate) ignore: Option<TextList>,
    /// The task belongs to a rollback, which has asked at its start, and evicts such pods. Default: false.
    #[serde(default)]
    pub(crate) rollback: Flag,
    /// In a resumed run, skip a node whose steps are done and that a person has uncordoned since (the result has `node_skipped:
    /// true`). Default: false.
    #[serde(default)]
    pub(crate) skip_accepted: Flag,
}

/// Reads the selectors of a drain, for which an empty one means all pods, as with kubectl.
fn pod_selectors<'de, D: Deserializer<'de>>(from: D) -> Result<Selectors, D::Error> {
    let TextList(mut all) = Option::deserialize(from)?.unwrap_or_default();
    all.retain(|selector| !selector.trim().is_empty());
    serde_json::from_value(json!(all)).map_err(D::Error::custom)
}

/// Reads groups of pods. One without a condition would have all pods.
fn pod_groups<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<PodGroup>, D::Error> {
    let groups = Vec::<PodGroup>::deserialize(from)?;
    match groups.iter().any(PodGroup::is_everything) {
        true => Err(D::Error::custom("a group of pods needs namespace, labels or max_priority")),
        false => Ok(groups),
    }
}

fn default_replacement_timeout() -> Number {
    Number(180)
}

pub(crate) fn default_grace_period() -> Number {
    Number(-1)
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum State {
    #[serde(alias = "cordon")]
    Cordoned,
    #[default]
    #[serde(alias = "drain")]
    Drained,
    /// Restored to its previous state if a run has cordoned it, otherwise unchanged. A node that fails its test stays cordoned.
    Restored,
    #[serde(alias = "uncordon")]
    Uncordoned,
    /// Schedulable, regardless of its previous state; used by `k8s_drain`.
    #[serde(skip)]
    Schedulable,
}

impl Action for KubectlDrain {
    const DECLARATION: Declaration = Declaration::new(
        "kubectl_drain",
        Repeat::Converges,
        Locking::TakesItself,
        ClusterEffect::Cordons,
    )
    .with_part(Part::Drain)
    .providing(Protection::Drain, Provider::State(&["drained", "drain"]));
    const NEEDS: Needs<Self> = Some(|task, situation| match task.state {
        State::Drained if situation.is_node_step => {
            vec![Protection::Baseline, Protection::Gate, Protection::NodeTest]
        }
        State::Drained => vec![Protection::Gate],
        _ => Vec::new(),
    });
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;
    const RESULTS: &'static [SchemaOf] = &[
        schema_of::<Named>,
        schema_of::<Evictions>,
        schema_of::<Completed>,
        schema_of::<Remaining>,
        schema_of::<Preview>,
    ];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let api = cluster::persistent_api(context).await?;
        let cluster = match context.check || self.is_unlocked {
            true => String::new(),
            false => {
                let cluster = lock::enter(context).await?;
                cluster::baseline::open_before(&Self::DECLARATION, context).await;
                cluster
            }
        };
        let name = match self.name.as_deref() {
            Some(name) if name != context.host => name.to_owned(),
            _ => context.node_name().await,
        };
        match self.state {
            State::Restored | State::Uncordoned | State::Schedulable => {
                let ended = cordons::end(&api, &name, &cluster, self.state, context).await?;
                Ok(ended.proving(Protection::Drain.ended()))
            }
            State::Cordoned => {
                let changed = cordon(&api, &name, &cluster, context).await?;
                Ok(Outcome::changed(changed).with_output(&Named { name: &name }))
            }
            State::Drained => self.drain(&api, &name, &cluster, context).await,
        }
    }
}

impl KubectlDrain {
    fn options(&self) -> Options {
        let timeout = Some(self.timeout.seconds()).filter(|time| !time.is_zero());
        // The drain has to have time left after a replacement that fails.
        let half = timeout.filter(|_| !self.extend_timeout.0).map(|time| time / 2);
        Options {
            ignore_daemonsets: self.ignore_daemonsets.0,
            delete_emptydir_data: self.delete_emptydir_data.0,
            force: self.force.0,
            grace_period: Some(self.grace_period.0).filter(|seconds| *seconds >= 0),
            timeout,
            extends: self.extend_timeout.0,
            is_rollback: self.rollback.0,
            operators: self.common.operators.with_known(),
            handover: handover::Settings {
                timeout: self.replacement_timeout.seconds().min(half.unwrap_or(Duration::MAX)),
                longest: half,
                replaces: self.common.replace_first.0,
                ..handover::Settings::default()
            },
            pod_selector: self.pod_selector.joined(),
            disable_eviction: self.disable_eviction.0,
            policies: self.common.policies(self.budget_timeout),
            order: Order {
                wait_for: self.wait_for.clone(),
                waits_for_one_offs: !self.force.0 && timeout.is_some() && !self.is_like_ansible,
                groups: self.order.clone(),
                ..Order::default()
            },
            volume_timeout: self.volume_timeout.seconds(),
        }
    }

    fn ignored(&self, context: &Context) -> Result<TextList, Error> {
        match &self.ignore {
            Some(ignored) => Ok(ignored.clone()),
            None => Ok(context.setting("precheck_ignore")?.unwrap_or_default()),
        }
    }

    fn consent(&self, ignored: &TextList) -> Consent {
        let mut consent = Consent::from_ignored(&ignored.0);
        if self.rollback.0 {
            for finding in [recreation::FINDING, consent::EMPTY_DIR, consent::LAST_POD] {
                consent.accept(finding);
            }
        }
        if self.is_like_ansible {
            consent.accept(consent::JOB_ENDED);
        }
        consent
    }

    async fn drain(
        &self,
        api: &Api,
        name: &str,
        cluster: &str,
        context: &Context,
    ) -> Result<Outcome, Error> {
        let place = context.clusters().turns.precedence.enter();
        // The steps that are done are never those of a rollback that follows.
        let is_done = context.clusters().guard.take_steps_done(name) && !self.rollback.0;
        if is_done && self.skip_accepted.0 && !node::get(api, name).await?.is_cordoned() {
            uncordon(api, name, cluster, context).await?;
            let ignored = vec![health::node_object(name)];
            context.record(&Fact::Exceptions { ignored, accepted: Vec::new() });
            return Ok(outcomes::accepted(name));
        }

        let mut options = self.options();
        options.handover.turns = context.clusters().turns.clone();
        let ignored = self.ignored(context)?;
        options.handover.consent = self.consent(&ignored);
        let names = context.known_node_names();
        options.handover.batch = names.nodes(&cluster::hosts_in(context, "ansible_play_batch"));
        // Find pods that cannot be evicted before the node is cordoned.
        let plan = drain::plan(api, name, &options).await.map_err(|e| undrained(name, e))?;
        if !options.is_rollback && !self.is_like_ansible {
            refuse_losses(context, api, name, &plan, &options).await?;
        }
        if context.check {
            let cordons = node::cordon(api, name, true).await?;
            let changed = cordons || !plan.evicted.is_empty() || !plan.left.is_empty();
            let preview = Preview { would_evict: &plan.evicted, blocked: &plan.left };
            let outcome =
                Outcome::changed(changed).with_output(&Named { name }).with_output(&preview);
            let diff = preview.diff(name).filter(|_| context.diff);
            return Ok(diff.into_iter().fold(outcome, Outcome::with_diff));
        }
        if std::env::var(drain::OWN_NODE).is_ok_and(|own| own == name) {
            return Err(leave_node(context, name));
        }
        let cordoned = cordon(api, name, cluster, context).await?;
        options.handover.is_continued = !cordoned || context.clusters().is_resumed;
        let reporter = Reporter::default();
        let late = Notify::new();
        let progress = |left: &BTreeMap<String, PodStatus>| {
            reporter.report(context, name, left);
            if self.restart_kubelet.0 && waits_for_kubelet(left) {
                late.notify_one();
            }
        };
        let drain = evict(api, name, &options, place, &progress);
        let drain = Box::pin(with_companion(drain, restart_kubelet(context, &late)));
        let mut result = match without_released_pods(drain, api, name, context).await {
            Ok(result) => result,
            Err(DrainError::Skipped(skipped)) => {
                uncordon(api, name, cluster, context).await?;
                return Ok(outcomes::skipped(name, &skipped));
            }
            Err(error) => return Err(undrained(name, error)),
        };
        // An autoscaler can delete the node as soon as it is empty.
        if !self.is_like_ansible
            && node::find(api, name).await?.is_some_and(|node| !node.is_cordoned())
        {
            return Err(outcomes::uncordoned(name, &result));
        }
        if let Some(worked) = &self.worked {
            node::require_test(api, name, worked).await?;
        }
        result.lost.extend(plan.doomed.iter().map(|doomed| doomed.workload.clone()));

        let attached = result.attached.iter().map(|(volume, claim)| {
            format!(
                "volume {volume} of claim {claim} is still attached to node {name}: pods that use it cannot start elsewhere yet"
            )
        });
        let doomed = plan.doomed.iter().map(|Survivor { pod, workload, reason, .. }| {
            format!("evicted {pod}, the last working pod of {workload}, which cannot come back: {reason}")
        });
        let unread = result.unread_volumes.iter().map(|reason| {
            format!("cannot tell whether the volumes are detached from node {name}: {reason}")
        });
        let ended = result.jobs.iter().map(|job| {
            format!(
                "ended {job}, which has no retry left, and has not finished within the time limit"
            )
        });
        let warnings: Vec<_> = attached
            .chain(unread)
            .chain(doomed)
            .chain(ended)
            .chain(result.minorities.clone())
            .collect();
        let outcome =
            Outcome::changed(cordoned || !result.evicted.is_empty()).with_warnings(warnings);
        let is_renamed = name != context.host && names.node(&context.host) == name;
        Ok(outcome
            .with_milestones(is_renamed.then(|| Milestone::NodeName { node: name.to_owned() }))
            .with_milestones([drained(name, &result)])
            .with_milestones(outcomes::minorities(&result))
            .with_output(&Named { name })
            .with_output(&Evictions::new(&result, false))
            .with_output(&Completed::from(&result))
            .proving(Protection::Drain.done())
            .proving(Proof::Lost(result.lost.clone())))
    }
}

/// Fails if the planned evictions would lose something that the user has not accepted.
async fn refuse_losses(
    context: &Context,
    api: &Api,
    node: &str,
    plan: &DrainResult,
    options: &Options,
) -> Result<(), Error> {
    let settings = DrainSettings {
        delete_emptydir_data: true,
        consent: options.handover.consent.clone(),
        operators: options.operators.clone(),
        hands_over: !options.handover.timeout.is_zero(),
        ..DrainSettings::default()
    };
    let batch = options.handover.batch.iter().map(String::as_str).chain([node]);
    let losses = precheck::losses_of_drain(context, api, &plan.planned, batch, settings).await?;
    if losses.is_empty() { Ok(()) } else { Err(outcomes::losing(node, &losses)) }
}

/// Evicts the pods. A rollback has to reach its end, so it ends the Jobs that have not finished within the time limit.
async fn evict(
    api: &Api,
    node: &str,
    options: &Options,
    place: Place<'_>,
    progress: &(dyn Fn(&BTreeMap<String, PodStatus>) + Sync),
) -> Result<DrainResult, DrainError> {
    let jobs = match Box::pin(drain::drain(api, node, options, place, progress)).await {
        Err(DrainError::Timeout(DrainResult { jobs, .. }, _))
            if options.is_rollback && !jobs.is_empty() =>
        {
            jobs
        }
        result => return result,
    };

    let mut options = options.clone();
    options.handover.consent.accept(consent::JOB_ENDED);
    let place = options.handover.turns.precedence.enter();
    let result = Box::pin(drain::drain(api, node, &options, place, progress)).await?;
    Ok(DrainResult { jobs, ..result })
}

/// Runs a drain. Pods that it has released from their ReplicaSets and not evicted are restored, also after an interruption.
async fn without_released_pods(
    drain: impl Future<Output = Result<DrainResult, DrainError>>,
    api: &Api,
    node: &str,
    context: &Context,
) -> Result<DrainResult, DrainError> {
    let (undo, turns) = (&context.session.undo, &context.clusters().turns);
    let what = format!("the release of the pods on node {node} from their ReplicaSets");
    let cleanup = (api.clone(), node.to_owned(), turns.clone());
    undo.register_temporary(&what, move || {
        let (api, node, turns) = cleanup;
        async move { turns.restore(&api, &node).await.map(drop).map_err(|error| error.to_string()) }
            .boxed()
    });
    let result = drain.await;
    // An API that is away is asked again at the end of the run.
    let api = api.clone().with_patience(Duration::from_secs(5));
    if result.is_ok() || turns.restore(&api, node).await.is_ok() {
        undo.done(&what);
    }
    result
}

/// Returns whether the kubelet could end all remaining pods at once, and has not done so in time.
fn waits_for_kubelet(left: &BTreeMap<String, PodStatus>) -> bool {
    let is_late = |status: &PodStatus| matches!(status, PodStatus::Unconfirmed(_));
    let is_no_obstacle = |status: &PodStatus| {
        matches!(status, PodStatus::Due | PodStatus::Terminating | PodStatus::Queued)
    };
    left.values().any(is_late)
        && left.values().all(|status| is_late(status) || is_no_obstacle(status))
}

/// Returns the result of an operation, next to which another one runs.
async fn with_companion<T>(
    operation: impl Future<Output = T>,
    other: impl Future<Output = Infallible>,
) -> T {
    tokio::select! {
        result = operation => result,
        never = other => match never {},
    }
}

/// Restarts the kubelet on the task's host once when it is late.
async fn restart_kubelet(context: &Context, late: &Notify) -> Infallible {
    late.notified().await;
    context.urgent("restarting the kubelet, which has not ended the evicted pods in time");
    let arguments = [("name", "kubelet"), ("state", "restarted")];
    let arguments = arguments.map(|(name, value)| (name.to_owned(), json!(value)));
    if let Err(error) = context.module("systemd", Map::from_iter(arguments), Vec::new()).await {
        context.urgent(format!("cannot restart the kubelet: {}", error.message()));
    }
    std::future::pending().await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kubelet_is_late_when_nothing_else_keeps_pods() {
        let late = || PodStatus::Unconfirmed(String::new());
        let is_late = |all: &[PodStatus]| {
            let left = all.iter().enumerate().map(|(index, one)| (index.to_string(), one.clone()));
            waits_for_kubelet(&left.collect())
        };
        assert!(is_late(&[late(), PodStatus::Terminating]));
        assert!(!is_late(&[PodStatus::Terminating]) && !is_late(&[]));
        assert!(!is_late(&[late(), PodStatus::Blocked(String::new())]));
        // A restart would take it out of its Service.
        assert!(!is_late(&[late(), PodStatus::Needed(String::new())]));
    }

    #[test]
    fn drain_selects_all_pods_when_selector_is_empty() {
        let selector = |selector: serde_json::Value| {
            let arguments = json!({"state": "drained", "pod_selector": selector});
            let drain: KubectlDrain = serde_json::from_value(arguments).expect("arguments");
            drain.options().pod_selector
        };
        for all in [json!(""), json!(" "), json!(null), json!([]), json!([""])] {
            assert_eq!(selector(all.clone()), None, "{all}");
        }
        assert_eq!(selector(json!("app=a, tier=b")).as_deref(), Some("app=a,tier=b"));
    }
}
