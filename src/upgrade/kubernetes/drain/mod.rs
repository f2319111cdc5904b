//! Drains a node: evicts its pods concurrently, retries while a PodDisruptionBudget blocks them,
//! and reports the pods that remain.

mod allowance;
pub mod budget;
pub mod consent;
pub mod effects;
pub mod eviction;
pub mod filters;
pub mod handover;
pub mod jobs;
mod next_step;
mod openings;
pub mod order;
mod peers;
pub mod policy;
pub mod precedence;
pub mod quorum;
mod refusals;
pub mod release;
pub mod replacement;
mod state;
mod stateful_set;
mod status;
pub mod stores;
mod successor;
mod survivors;
#[cfg(test)]
mod tests;
mod tracker;
pub mod turns;
mod volumes;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::stream::{FuturesUnordered, StreamExt};
use jiff::Timestamp;
use serde::Serialize;
use tokio::time::{sleep_until, timeout_at};

use super::operators::Operators;
use super::patience::Patience;
use super::{Api, ApiError, Pod, pod};
use crate::api::unless_hidden;
use budget::{Budget, Budgets};
use eviction::{Cover, Eviction, EvictionContext};
use handover::Handovers;
use kup_host::deadline;
use kup_host::module_utils::Origin;
use openings::Openings;
use order::Order;
use policy::Policies;
use precedence::Place;
use refusals::Refusals;
use state::State;
pub use status::PodStatus;
pub use survivors::Survivor;
use tracker::Tracker;

/// Environment variable with the name of the node on which kup-play runs, if it runs in a pod of the
/// cluster.
pub const OWN_NODE: &str = "KUP_PLAY_NODE";
/// Delay before the first status update; an eviction that nothing blocks has been granted by then.
const FIRST_STATUS: Duration = Duration::from_secs(1);
/// Interval between status updates.
const STATUS_INTERVAL: Duration = Duration::from_secs(5);

/// Options of a drain.
#[derive(Clone, Debug)]
pub struct Options {
    pub ignore_daemonsets: bool,
    pub delete_emptydir_data: bool,
    /// Also evict pods without a controller.
    pub force: bool,
    /// Grace period in seconds; defaults to that of each pod.
    pub grace_period: Option<i64>,
    /// Time limit of the drain; None waits without a limit.
    pub timeout: Option<Duration>,
    /// The time limit counts from the last progress.
    pub extends: bool,
    /// The drain belongs to a rollback, which gives a Job no more than the time limit.
    pub is_rollback: bool,
    /// Label selector that limits the drain to some pods.
    pub pod_selector: Option<String>,
    /// Delete pods instead of evicting them, which bypasses budgets.
    pub disable_eviction: bool,
    /// Actions for budgets that block evictions.
    pub policies: Policies,
    /// Operators whose pods are not deleted by force, and can take long.
    pub operators: Operators,
    pub handover: handover::Settings,
    pub order: Order,
    /// Time to wait until the volumes of the evicted pods are detached; zero does not look at them.
    pub volume_timeout: Duration,
}

/// Result of a drain.
#[derive(Debug, Default, Serialize)]
pub struct DrainResult {
    pub evicted: Vec<String>,
    /// In a plan, the pods that the drain evicts, at once or when their budgets allow it.
    #[serde(skip)]
    pub planned: Vec<Pod>,
    /// Pods that still exist, each with the reason.
    pub left: BTreeMap<String, PodStatus>,
    /// Jobs and workflows, as `NAMESPACE/NAME`, that had not finished at the time limit.
    #[serde(skip)]
    pub jobs: BTreeSet<String>,
    /// Pods that cannot be evicted without an additional option, each with the reason.
    pub refused: BTreeMap<String, String>,
    /// Pods that were deleted in violation of their budgets.
    pub forced: Vec<String>,
    /// Pods that were evicted after their replacement was ready.
    pub replaced: Vec<String>,
    /// Pods that were evicted although a Service needed them, each with the reason.
    pub unreplaced: BTreeMap<String, String>,
    /// Sentences about the StatefulSets that have lost their majority.
    #[serde(skip)]
    pub minorities: Vec<String>,
    /// Evicted pods that nothing replaces: they had no controller, or had finished.
    pub deleted: Vec<String>,
    /// New pods on the node, which tolerate its cordon or name it.
    pub returned: Vec<String>,
    /// Workloads and Services, as `NAMESPACE/NAME`, whose last pod is evicted and does not come back.
    pub lost: BTreeSet<String>,
    /// Pods that are evicted although they cannot come back, each with the reason.
    #[serde(skip)]
    pub doomed: Vec<Survivor>,
    /// Seconds for which budgets have delayed evictions.
    pub waited: BTreeMap<String, u64>,
    /// Origins of the evicted pods that have a controller.
    #[serde(skip)]
    pub origins: Vec<Origin>,
    /// Volumes that are still attached to the node, each with its claim.
    pub attached: BTreeMap<String, String>,
    /// Reason why that is not known.
    pub unread_volumes: Option<String>,
}

/// Reason why a drain did not complete.
#[derive(Debug)]
pub enum DrainError {
    Api(ApiError),
    /// Some pods need an additional option; no pod was evicted.
    Refused(DrainResult),
    /// The time limit, which the string describes, has expired.
    Timeout(DrainResult, String),
    /// The policy for a budget is to skip the node.
    Skipped(DrainResult),
    /// These pods are the last working ones of their workloads, and would not come back, or have the only copy of data.
    Kept(DrainResult, Vec<Survivor>),
}

impl From<ApiError> for DrainError {
    fn from(error: ApiError) -> Self {
        Self::Api(error)
    }
}

/// Returns the pods that a drain would evict, and those that a budget would currently block.
pub async fn plan(api: &Api, node: &str, options: &Options) -> Result<DrainResult, DrainError> {
    let api = &api.clone().with_end(deadline::after(options.timeout.unwrap_or(Duration::MAX)));
    let mut pods = filters::evictable(api, node, options).await?;
    let jobs = jobs::awaited(api, &pods, options).await?;
    pods.retain(|pod| !options.order.waits_for(pod) && !jobs.contains(&pod.name()));
    let mut budgets = visible_budgets(api).await?;
    let mut plan =
        DrainResult { doomed: doomed(api, &pods, options).await?, ..DrainResult::default() };
    for pod in &pods {
        let name = pod.name();
        let covering = budgets.iter_mut().find(|budget| budget.covers(pod));
        match covering {
            Some(budget) if budget.disruptions_allowed <= 0 && !options.disable_eviction => {
                plan.left.insert(name, PodStatus::Blocked(budget.describe()));
            }
            covering => {
                // Each eviction uses up one of the allowed disruptions.
                if let Some(budget) = covering {
                    budget.disruptions_allowed -= 1;
                }
                plan.evicted.push(name);
            }
        }
    }
    Ok(DrainResult { planned: pods, ..plan })
}

/// Returns the budgets; none if the account must not see them. The API server enforces them in any case.
async fn visible_budgets(api: &Api) -> Result<Vec<Budget>, ApiError> {
    budget::all(api)
        .await
        .or_else(|error| if error.code() == Some(403) { Ok(Vec::new()) } else { Err(error) })
}

/// Returns the last pods of workloads that cannot come back; fails unless the user accepts their outage.
async fn doomed(api: &Api, pods: &[Pod], options: &Options) -> Result<Vec<Survivor>, DrainError> {
    let handover::Settings { timeout, batch, consent, .. } = &options.handover;
    if timeout.is_zero() {
        return Ok(Vec::new());
    }

    let survivors = survivors::find(api, pods, batch).await?.into_iter();

    let (doomed, kept): (Vec<_>, Vec<_>) =
        survivors.partition(|one| consent.has(one.finding, &one.workload));
    if kept.is_empty() { Ok(doomed) } else { Err(DrainError::Kept(DrainResult::default(), kept)) }
}

/// Evicts the pods of a node and waits until they are gone. Calls `progress` with the remaining
/// pods and the reasons. `place` stands for its pods in the batch until the first of them are due.
pub async fn drain(
    api: &Api,
    node: &str,
    options: &Options,
    place: Place<'_>,
    progress: &(dyn Fn(&BTreeMap<String, PodStatus>) + Sync),
) -> Result<DrainResult, DrainError> {
    let mut patience = Patience::new(options.timeout.unwrap_or(Duration::MAX), options.extends);
    // No eviction has been requested yet, so an unresponsive server ends the drain with an error.
    let first = api.clone().with_end(patience.deadline());
    let mut pods = filters::evictable(&first, node, options).await?;
    pods.retain(|pod| !(pod.is_finished() && options.order.waits_for(pod)));
    let jobs = jobs::awaited(&first, &pods, options).await?;
    let options = &Options { order: Order { jobs, ..options.order.clone() }, ..options.clone() };
    let version = eviction::api_version(&first).await?;
    let budgets = visible_budgets(&first).await?;
    let (refusals, openings) = (Refusals::default(), Openings::default());
    let handovers = Handovers::new(api, &options.handover, &pods, &budgets).await?;
    let mut follower = std::pin::pin!(openings.follow(api));
    let context = EvictionContext {
        api,
        options,
        version,
        deadline: (!options.extends).then(|| patience.deadline()),
        handovers: &handovers,
        refusals: &refusals,
        openings: &openings,
    };
    let remaining = Tracker::new(api, &pod::ALL, pod::query_for_node(node)?);
    let mut state = State::new(&context, &pods, budgets, remaining);
    progress(&state.left);
    let mut requests = FuturesUnordered::new();
    let mut moves = FuturesUnordered::new();
    let mut status = std::pin::pin!(next_status(api, FIRST_STATUS, state.unsent()));
    while !state.left.is_empty() {
        for pod in state.queue.due(&state.left) {
            let cover = Cover::new(&state.budgets.all, options, pod);
            requests.push(eviction::evict(&context, pod, cover, state.enter(pod)));
            place.leave();
        }
        let deadline = patience.deadline().into();
        tokio::select! {
            Some(done) = requests.next() => match done? {
                Eviction::Granted(name) => {
                    let pod = pods.iter().find(|pod| pod.name() == name);
                    moves.extend(pod.and_then(|pod| handovers.follow_move(pod)));
                    state.sent.insert(name, Timestamp::now());
                }
                Eviction::Forced(name) => {
                    state.forced.push(name.clone());
                    state.sent.insert(name, Timestamp::now());
                }
                Eviction::Kept(survivor) => {
                    state.left.retain(|name, _| !state.sent.contains_key(name));
                    return Err(DrainError::Kept(state.result(), vec![survivor]));
                }
                Eviction::GivenUp => {
                    // Read the current status of the budgets for the message before the node is
                    // skipped.
                    let now = timeout_at(deadline, next_status(api, Duration::ZERO, state.unsent())).await;
                    state.explain(now.ok().flatten());
                    state.left.retain(|name, _| !state.sent.contains_key(name));
                    return Err(DrainError::Skipped(state.result()));
                }
            },
            changed = state.remaining.change() => {
                changed?;
                if state.remove_ended() {
                    patience.advance();
                    progress(&state.left);
                }
            }
            Some(()) = moves.next() => {}
            never = &mut follower => match never {},
            now = &mut status => {
                state.explain(now);
                state.pass_stalled();
                state.record_progress(&mut patience);
                progress(&state.left);
                status.set(next_status(api, STATUS_INTERVAL, state.unsent()));
            }
            () = sleep_until(deadline) => {
                state.explain(None);
                return Err(DrainError::Timeout(state.result(), patience.describe()));
            }
        }
    }
    drop((place, moves));
    progress(&state.left);
    let attached = match options.volume_timeout.is_zero() {
        true => Ok(BTreeMap::new()),
        // Without the right to see them, the drain is complete nevertheless.
        false => unless_hidden(volumes::wait(api, node, &pods, options.volume_timeout).await),
    };
    let returned = filters::returned(api, node, options).await.unwrap_or_default();

    let evicted = pods.iter().filter(|pod| !options.order.waits_for(pod));
    let (moved, deleted): (Vec<_>, Vec<_>) = evicted
        .partition(|pod| !pod.is_finished() && !pod.is_custom_job() && pod.origin().is_some());
    Ok(DrainResult {
        waited: refusals.waited(),
        origins: moved.into_iter().filter_map(Pod::origin).collect(),
        deleted: deleted.into_iter().map(Pod::name).collect(),
        returned,
        unread_volumes: attached.as_ref().err().map(ToString::to_string),
        attached: attached.unwrap_or_default(),
        ..state.result()
    })
}

/// Waits until the next status update; returns the budgets if pods remain to be evicted and the API responds.
async fn next_status(api: &Api, after: Duration, pods: Vec<&Pod>) -> Option<Budgets> {
    tokio::time::sleep(after).await;
    if pods.is_empty() {
        return None;
    }
    // Limit the retries, because the next update follows soon.
    Budgets::read(&api.clone().with_patience(STATUS_INTERVAL), &pods).await.ok()
}
