//! Reasons why pods remain on a node during a drain.

use std::fmt;

use jiff::{SignedDuration, Timestamp};

use super::budget::Budget;
use super::policy;
use crate::{ApiError, Pod};
use serde::{Serialize, Serializer};

/// Time after a pod's grace period in which its kubelet kills it, and confirms that.
const TIME_TO_CONFIRM: SignedDuration = SignedDuration::from_secs(15);

/// Status of a pod that remains on its node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PodStatus {
    /// Its eviction has not been requested yet.
    Due,
    /// It is ending, and nothing blocks that.
    Terminating,
    /// A PodDisruptionBudget blocks its eviction.
    Blocked(String),
    /// Its eviction fails for another reason, or finalizers keep it.
    Stuck(String),
    /// Its grace period is over, and the kubelet has not confirmed that it has terminated.
    Unconfirmed(String),
    /// It is evicted when another pod can do its work.
    Needed(String),
    /// It is evicted after others.
    Queued,
    /// The drain begins when it has finished.
    Finishing,
    /// It does so too for a pod without a controller that ends by itself.
    OneOff,
    /// It does so too for the pod of a Job that has no retry left, and for a step of a workflow.
    LastAttempt,
    /// It cannot be replaced, and is evicted after those that can.
    Deferred,
}

impl fmt::Display for PodStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Due => "is about to be evicted",
            Self::Terminating => "is terminating",
            Self::Queued => "is evicted after the pods before it (drain_order)",
            Self::Finishing => "has to finish first (drain_wait_for)",
            Self::OneOff => "has no controller that would recreate it, and has to finish first",
            Self::LastAttempt => "would not be retried after an eviction, and has to finish first",
            Self::Deferred => "is evicted after the pods that can be replaced",
            Self::Blocked(reason)
            | Self::Stuck(reason)
            | Self::Unconfirmed(reason)
            | Self::Needed(reason) => reason,
        })
    }
}

impl Serialize for PodStatus {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// Returns the reason why a pod has not been evicted; `last` is the error of its last eviction
/// request.
pub(super) fn blocked_reason(
    pod: &Pod,
    budgets: &[Budget],
    last: Option<ApiError>,
) -> Option<PodStatus> {
    if let Some(error) = last.as_ref().filter(|error| !policy::is_budget_refusal(error)) {
        return Some(PodStatus::Stuck(format!("cannot be evicted: {error}")));
    }
    let covering: Vec<_> = budgets.iter().filter(|budget| budget.covers(pod)).collect();
    let forbidding = covering.iter().find(|budget| budget.disruptions_allowed <= 0);
    let reason = match (covering.as_slice(), last) {
        ([one, other, ..], Some(error)) => format!(
            "is covered by both PodDisruptionBudget {} and {}, whose selectors must not overlap: \
             {error}",
            one.name, other.name
        ),
        (_, last) => match forbidding {
            Some(budget) => budget.describe(),
            None => format!("is blocked by a PodDisruptionBudget: {}", last?),
        },
    };
    Some(PodStatus::Blocked(reason))
}

/// Returns the status of a pod that still exists after its grace period. `evicted` is the time at which this drain has begun that
/// period, by this machine's clock, which can differ from the cluster's.
pub(super) fn overdue(pod: &Pod, evicted: Option<Timestamp>, now: Timestamp) -> Option<PodStatus> {
    let due: Timestamp = pod.metadata.deletion_due()?;
    let grace_period = pod.metadata.deletion_grace_period_seconds;
    let delay = match evicted.zip(grace_period) {
        Some((evicted, seconds)) => {
            now.duration_since(evicted).saturating_sub(SignedDuration::from_secs(seconds))
        }
        None => now.duration_since(due),
    };

    let finalizers = &pod.metadata.finalizers;
    let overdue = format!("should have terminated by {due}");
    if !finalizers.is_empty() {
        let reason = format!("{overdue}: it has finalizers: {}", finalizers.join(", "));
        return delay.is_positive().then_some(PodStatus::Stuck(reason));
    }

    let is_late = grace_period != Some(0) && delay >= TIME_TO_CONFIRM;
    let reason = "the kubelet of its node has not confirmed its termination";
    is_late.then(|| PodStatus::Unconfirmed(format!("{overdue}: {reason}")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn kubelet_is_late_only_well_after_the_grace_period() {
        let time = |seconds: i64| Timestamp::from_second(1_000_000 + seconds).expect("a time");
        for skew in [-600, 0, 600] {
            let is_late = |grace_period: i64, elapsed: i64| {
                let due = time(grace_period + skew);
                let metadata =
                    json!({"deletionTimestamp": due, "deletionGracePeriodSeconds": grace_period});
                let pod = Pod::read(&json!({"metadata": metadata})).expect("a pod");
                matches!(
                    overdue(&pod, Some(time(0)), time(elapsed)),
                    Some(PodStatus::Unconfirmed(_))
                )
            };

            assert!(!is_late(30, 13));
            assert!(!is_late(30, 44), "the pod ignores SIGTERM");
            assert!(!is_late(0, 20), "the kubelet has confirmed");
            assert!(is_late(30, 45), "the kubelet has missed the eviction");
        }
    }
}
