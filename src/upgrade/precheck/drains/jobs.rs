//! Jobs that fail for good when their pods are evicted.

use std::collections::{BTreeMap, HashMap};

use serde::Deserialize;

use super::evicted::drained_pods;
use crate::kubernetes::health::UPGRADE_LABEL;
use crate::kubernetes::pod::Metadata;
use crate::upgrade::precheck::finding::{Finding, Id};
use crate::upgrade::precheck::input::{Cluster, World};

/// A Job with the fields that decide about its failure.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Job {
    metadata: Metadata,
    spec: Spec,
    status: Status,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    backoff_limit: i64,
    backoff_limit_per_index: Option<i64>,
    pod_failure_policy: Policy,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Policy {
    rules: Vec<Rule>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Rule {
    action: String,
    on_pod_conditions: Option<Vec<Condition>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Condition {
    #[serde(rename = "type")]
    kind: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Status {
    failed: i64,
}

impl Job {
    /// Returns whether it fails if this number of its pods is evicted.
    fn fails_after(&self, evictions: i64) -> bool {
        let is_for_evictions = |rule: &&Rule| {
            rule.on_pod_conditions.iter().flatten().any(|own| own.kind == "DisruptionTarget")
        };
        match self
            .spec
            .pod_failure_policy
            .rules
            .iter()
            .find(is_for_evictions)
            .map(|rule| &*rule.action)
        {
            Some("Ignore") => false,
            Some("FailJob" | "FailIndex") => true,
            _ => {
                self.spec.backoff_limit_per_index == Some(0)
                    || self.status.failed + evictions > self.spec.backoff_limit
            }
        }
    }
}

/// Returns the Jobs that the drains end, as `NAMESPACE/NAME`, each with the node of a pod.
pub(super) fn ended<'a>(world: &World, cluster: &'a Cluster) -> BTreeMap<String, &'a str> {
    if cluster.jobs.is_empty() {
        return BTreeMap::new();
    }
    let mut evicted: HashMap<_, (i64, &str)> = HashMap::new();
    for pod in drained_pods(world, cluster) {
        if let Some(owner) = pod.metadata.controller().filter(|owner| owner.kind == "Job") {
            let key = (&pod.metadata.namespace, &owner.name);
            evicted.entry(key).or_insert((0, &pod.spec.node_name)).0 += 1;
        }
    }

    let of_others =
        cluster.jobs.iter().filter(|job| job.metadata.labels.get(UPGRADE_LABEL).is_none());
    let failing = of_others.filter_map(|job| {
        let Metadata { namespace, name, .. } = &job.metadata;
        let (count, node) = evicted.get(&(namespace, name))?;
        job.fails_after(*count).then(|| (format!("{namespace}/{name}"), *node))
    });
    failing.collect()
}

pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let finding = |(job, node): (String, &str)| {
        let (namespace, name) = job.split_once('/').unwrap_or_default();
        let fix = format!(
            "let the drain wait for it with drain_wait_for: [{{namespace: {namespace}, labels: {{job-name: {name}}}}}]"
        );
        let evidence = format!(
            "the Job has no retry left, so the eviction of its pod from {node} ends it for good"
        );
        Finding::warning(Id::JobEnded, &job, evidence).fix(fix)
    };
    ended(world, cluster).into_iter().map(finding).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;
    use crate::upgrade::precheck::testing::part;

    #[test]
    fn job_fails_without_a_retry_unless_it_ignores_evictions() {
        let fails =
            |spec: Json| part::<Job>(json!({"spec": spec, "status": {"failed": 1}})).fails_after(1);
        let policy = |action: &str| json!({"rules": [{"action": action, "onPodConditions": [{"type": "DisruptionTarget"}]}]});

        assert!(fails(json!({"backoffLimit": 1})) && !fails(json!({"backoffLimit": 2})));
        assert!(!fails(json!({"backoffLimit": 0, "podFailurePolicy": policy("Ignore")})));
        assert!(fails(json!({"backoffLimit": 6, "podFailurePolicy": policy("FailJob")})));
    }
}
