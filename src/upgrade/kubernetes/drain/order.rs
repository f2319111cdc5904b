//! Order in which a drain evicts pods.

use std::collections::{BTreeMap, BTreeSet};

use super::PodStatus;
use crate::Pod;
use crate::objects::ObjectMeta;
use crate::objects::selector::has_all;
use schemars::JsonSchema;
use serde::Deserialize;

/// Pods that have something in common. A pod has to match every field that is given.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PodGroup {
    /// Namespace of the pods.
    pub namespace: Option<String>,
    /// Labels of the pods.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    /// Highest priority of the pods, as their PriorityClass sets it.
    pub max_priority: Option<i64>,
}

impl PodGroup {
    /// Returns whether the group has no condition, and therefore all pods.
    pub fn is_everything(&self) -> bool {
        *self == Self::default()
    }

    pub fn contains(&self, pod: &Pod) -> bool {
        let ObjectMeta { namespace, labels, .. } = &pod.metadata;
        self.namespace.as_ref().is_none_or(|own| own == namespace)
            && has_all(labels, &self.labels)
            && self.max_priority.is_none_or(|max| pod.spec.priority <= max)
    }
}

/// Order of a drain.
#[derive(Clone, Debug, Default)]
pub struct Order {
    /// Pods that are not evicted: the drain begins when they have finished.
    pub wait_for: Vec<PodGroup>,
    /// Whether it also waits for pods without a controller that can finish.
    pub waits_for_one_offs: bool,
    /// Names of the pods that it also waits for because their Jobs have no retry left. The drain finds them itself.
    pub jobs: BTreeSet<String>,
    /// Groups that are evicted one after another. Pods in none of them are evicted last.
    pub groups: Vec<PodGroup>,
}

/// Position of a pod in the order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Turn {
    Finishes,
    OneOff,
    LastAttempt,
    Evicted(usize),
}

impl Order {
    fn turn(&self, pod: &Pod) -> Turn {
        if self.wait_for.iter().any(|group| group.contains(pod)) {
            return Turn::Finishes;
        }
        if self.waits_for_one_offs && pod.is_one_off() {
            return Turn::OneOff;
        }
        if self.jobs.contains(&pod.name()) {
            return Turn::LastAttempt;
        }
        let group = self.groups.iter().position(|group| group.contains(pod));
        Turn::Evicted(group.unwrap_or(self.groups.len()))
    }

    /// Returns whether the drain only waits for this pod.
    pub fn waits_for(&self, pod: &Pod) -> bool {
        !matches!(self.turn(pod), Turn::Evicted(_))
    }
}

/// Pods whose eviction has not been requested yet.
pub(super) struct Queue<'a> {
    turns: BTreeMap<String, Turn>,
    waiting: Vec<&'a Pod>,
}

impl<'a> Queue<'a> {
    pub(super) fn new(pods: &'a [Pod], order: &Order) -> Self {
        let turns = pods.iter().map(|pod| (pod.name(), order.turn(pod))).collect();
        Self { turns, waiting: pods.iter().collect() }
    }

    /// Removes the pods whose turn it is from the queue. `left` has those that still exist.
    pub(super) fn due(&mut self, left: &BTreeMap<String, PodStatus>) -> Vec<&'a Pod> {
        let turns = &self.turns;
        let now = left.keys().filter_map(|name| turns.get(name)).min().copied();
        let Some(now @ Turn::Evicted(_)) = now else { return Vec::new() };
        let is_due = |pod: &&Pod| turns.get(&pod.name()) == Some(&now);
        let (due, waiting) = self.waiting.iter().partition(|pod| is_due(pod));
        self.waiting = waiting;
        due
    }

    /// Sets the status of pods that have to wait.
    pub(super) fn explain(&self, left: &mut BTreeMap<String, PodStatus>) {
        for name in self.waiting.iter().map(|pod| pod.name()) {
            if let Some(status) = left.get_mut(&name) {
                *status = match self.turns.get(&name) {
                    Some(Turn::Finishes) => PodStatus::Finishing,
                    Some(Turn::OneOff) => PodStatus::OneOff,
                    Some(Turn::LastAttempt) => PodStatus::LastAttempt,
                    _ => PodStatus::Queued,
                };
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn pod(name: &str, app: &str, priority: i64) -> Pod {
        Pod::read(&json!({
            "metadata": {"namespace": "a", "name": name, "labels": {"app": app}},
            "spec": {"priority": priority},
        }))
        .expect("a pod")
    }

    fn app(name: &str) -> PodGroup {
        PodGroup { labels: [("app".to_owned(), name.to_owned())].into(), ..PodGroup::default() }
    }

    #[test]
    fn groups_are_due_one_after_another() {
        let pods = [
            pod("db", "db", 0),
            pod("web", "web", 0),
            pod("low", "other", -5),
            pod("job", "job", 0),
        ];
        let low = PodGroup { max_priority: Some(-1), ..PodGroup::default() };
        let order =
            Order { wait_for: vec![app("job")], groups: vec![low, app("web")], ..Order::default() };
        let mut queue = Queue::new(&pods, &order);
        let mut left: BTreeMap<_, _> =
            pods.iter().map(|pod| (pod.name(), PodStatus::Terminating)).collect();
        let mut due = |left: &BTreeMap<String, PodStatus>| {
            queue.due(left).into_iter().map(Pod::name).collect::<Vec<_>>()
        };
        assert_eq!(due(&left), [""; 0], "the job has not finished");
        for name in ["a/job", "a/low", "a/web"] {
            left.remove(name);
            let next = match name {
                "a/job" => "a/low",
                "a/low" => "a/web",
                _ => "a/db",
            };
            assert_eq!(due(&left), [next]);
            assert_eq!(due(&left), [""; 0], "requested once");
        }
    }

    #[test]
    fn group_matches_all_of_its_fields() {
        let group =
            PodGroup { namespace: Some("a".to_owned()), max_priority: Some(10), ..app("web") };
        let has = |app, priority| group.contains(&pod("web", app, priority));
        assert!(has("web", 10) && !has("web", 11) && !has("db", 0));
        assert!(PodGroup::default().is_everything() && !group.is_everything());
    }
}
