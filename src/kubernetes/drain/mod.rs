//! Drains a node: evicts its pods concurrently, retries while a PodDisruptionBudget blocks them,
//! and reports the pods that remain.

pub mod budget;
mod eviction;
pub mod filters;
mod openings;
pub mod order;
pub mod pod;
pub mod policy;
mod refusals;
mod status;
#[cfg(test)]
mod tests;
mod tracker;
mod volumes;

use std::collections::{BTreeMap, HashSet};
use std::time::{Duration, Instant};

use futures::stream::{FuturesUnordered, StreamExt};
use serde::Serialize;
use serde_json::Value as Json;

use super::{Api, ApiError};
use budget::Budget;
use eviction::{Eviction, EvictionContext};
use kup_host::deadline;
use kup_host::module_utils::Origin;
use openings::Openings;
use order::{Order, Queue, has_finished};
use policy::Policies;
use refusals::Refusals;
pub use status::PodStatus;
use status::explain;
use tracker::Tracker;

/// Environment variable with the name of the node on which this program runs, if it runs in a pod of the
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
    /// Label selector that limits the drain to some pods.
    pub pod_selector: Option<String>,
    /// Delete pods instead of evicting them, which bypasses budgets.
    pub disable_eviction: bool,
    /// Actions for budgets that block evictions.
    pub policies: Policies,
    pub order: Order,
    /// Time to wait until the volumes of the evicted pods are detached; zero does not look at them.
    pub volume_timeout: Duration,
}

/// Result of a drain.
#[derive(Debug, Default, Serialize)]
pub struct DrainResult {
    pub evicted: Vec<String>,
    /// Pods that still exist, each with the reason.
    pub left: BTreeMap<String, PodStatus>,
    /// Pods that cannot be evicted without an additional option, each with the reason.
    pub refused: BTreeMap<String, String>,
    /// Pods that were deleted in violation of their budgets.
    pub forced: Vec<String>,
    /// Seconds for which budgets have delayed evictions.
    pub waited: BTreeMap<String, u64>,
    /// Origins of the evicted pods that have a controller.
    #[serde(skip)]
    pub origins: Vec<Origin>,
    /// Volumes that are still attached to the node, each with its claim.
    pub attached: BTreeMap<String, String>,
}

/// Reason why a drain did not complete.
#[derive(Debug)]
pub enum DrainError {
    Api(ApiError),
    /// Some pods need an additional option; no pod was evicted.
    Refused(DrainResult),
    /// The time limit has expired.
    Timeout(DrainResult),
    /// The policy for a budget is to skip the node.
    Skipped(DrainResult),
}

impl From<ApiError> for DrainError {
    fn from(error: ApiError) -> Self {
        Self::Api(error)
    }
}

/// Returns the pods that a drain would evict, and those that a budget would currently block.
pub async fn plan(api: &Api, node: &str, options: &Options) -> Result<DrainResult, DrainError> {
    let api = &with_deadline(api, options.timeout.map(deadline::after));
    let mut pods = filters::evictable(api, node, options).await?;
    pods.retain(|pod| !options.order.waits_for(pod));
    let mut budgets = budget::all(api).await?;
    let mut plan = DrainResult::default();
    for pod in &pods {
        let name = pod::name(pod);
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
    Ok(plan)
}

/// Evicts the pods of a node and waits until they are gone. Calls `progress` with the remaining
/// pods and the reasons.
pub async fn drain(
    api: &Api,
    node: &str,
    options: &Options,
    progress: &(dyn Fn(&BTreeMap<String, PodStatus>) + Sync),
) -> Result<DrainResult, DrainError> {
    let deadline = options.timeout.map(deadline::after);
    // No eviction has been requested yet, so an unresponsive server ends the drain with an error.
    let first = with_deadline(api, deadline);
    let mut pods = filters::evictable(&first, node, options).await?;
    pods.retain(|pod| !(has_finished(pod) && options.order.waits_for(pod)));
    let version = eviction::api_version(&first).await?;
    let mut budgets = budget::all(&first).await?;
    let (refusals, openings) = (Refusals::default(), Openings::default());
    let mut follower = std::pin::pin!(openings.follow(api));
    let context = EvictionContext {
        api,
        options,
        version,
        deadline,
        refusals: &refusals,
        openings: &openings,
    };
    let mut left: BTreeMap<String, PodStatus> =
        pods.iter().map(|pod| (pod::name(pod), PodStatus::Terminating)).collect();
    let evicted: Vec<_> = {
        let evicted = pods.iter().filter(|pod| !options.order.waits_for(pod));
        evicted.map(pod::name).collect()
    };
    let mut queue = Queue::new(&pods, &options.order);
    progress(&left);
    let mut requests = FuturesUnordered::new();
    let mut remaining = Tracker::new(api, &pod::ALL, pod::on_node(node)?);
    let mut status = std::pin::pin!(next_status(api, FIRST_STATUS, true));
    let mut sent: HashSet<String> = HashSet::new();
    let mut forced = Vec::new();
    while !left.is_empty() {
        for pod in queue.due(&left) {
            requests.push(eviction::evict(&context, pod, eviction::budget_key(&budgets, pod)));
        }
        tokio::select! {
            Some(done) = requests.next() => match done? {
                Eviction::Granted(name) => { sent.insert(name); }
                Eviction::Forced(name) => {
                    forced.push(name.clone());
                    sent.insert(name);
                }
                Eviction::GivenUp => {
                    // Read the current status of the budgets for the message before the node is
                    // skipped.
                    tokio::select! {
                        now = next_status(api, Duration::ZERO, true) => budgets = now.unwrap_or(budgets),
                        () = wait_for(deadline) => {}
                    }
                    explain(&pods, &sent, &budgets, &refusals, &remaining, &mut left);
                    let evicted: Vec<_> = sent.into_iter().collect();
                    left.retain(|name, _| !evicted.contains(name));
                    return Err(DrainError::Skipped(DrainResult { evicted, left, forced, ..DrainResult::default() }));
                }
            },
            changed = remaining.change() => {
                changed?;
                let before = left.len();
                let is_done = |pod: &&Json| match remaining.get(pod) {
                    Some(now) => has_finished(now) && options.order.waits_for(pod),
                    None => true,
                };
                for name in pods.iter().filter(is_done).map(pod::name) {
                    left.remove(&name);
                    refusals.record_removal(&name);
                }
                if left.len() != before {
                    progress(&left);
                }
            }
            never = &mut follower => match never {},
            now = &mut status => {
                budgets = now.unwrap_or(budgets);
                explain(&pods, &sent, &budgets, &refusals, &remaining, &mut left);
                queue.explain(&mut left);
                progress(&left);
                status.set(next_status(api, STATUS_INTERVAL, sent.len() < pods.len()));
            }
            () = wait_for(deadline) => {
                explain(&pods, &sent, &budgets, &refusals, &remaining, &mut left);
                queue.explain(&mut left);
                let evicted = evicted.into_iter().filter(|name| !left.contains_key(name)).collect();
                return Err(DrainError::Timeout(DrainResult {
                    evicted,
                    left,
                    forced,
                    ..DrainResult::default()
                }));
            }
        }
    }
    progress(&left);
    let attached = match options.volume_timeout.is_zero() {
        true => BTreeMap::new(),
        // Without the right to see them, the drain is complete nevertheless.
        false => volumes::wait(api, node, &pods, options.volume_timeout).await.unwrap_or_default(),
    };
    let origins = pods.iter().filter(|pod| !options.order.waits_for(pod)).filter_map(pod::origin);
    let (waited, origins) = (refusals.waited(), origins.collect());
    Ok(DrainResult { evicted, forced, waited, origins, attached, ..DrainResult::default() })
}

/// Returns a client that gives up requests when the drain's time limit expires.
fn with_deadline(api: &Api, deadline: Option<Instant>) -> Api {
    deadline.map_or_else(|| api.clone(), |end| api.clone().with_end(end))
}

async fn wait_for(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => tokio::time::sleep_until(deadline.into()).await,
        None => std::future::pending().await,
    }
}

/// Waits until the next status update; returns the budgets if `asks` is set and the API responds.
async fn next_status(api: &Api, after: Duration, asks: bool) -> Option<Vec<Budget>> {
    tokio::time::sleep(after).await;
    if !asks {
        return None;
    }
    // Limit the retries, because the next update follows soon.
    budget::all(&api.clone().with_patience(STATUS_INTERVAL)).await.ok()
}
