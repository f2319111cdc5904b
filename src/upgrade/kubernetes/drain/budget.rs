//! PodDisruptionBudgets and the pods that they cover.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::api::unless_hidden;
use crate::discovery::has_version;
use crate::selector::matches;
use crate::startup::{self, Startup};
use crate::{Api, ApiError, CollectionPath, Pod, Query, pod};

/// A PodDisruptionBudget and its current status.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Budget {
    pub namespace: String,
    pub name: String,
    pub disruptions_allowed: i64,
    pub current_healthy: i64,
    pub desired_healthy: i64,
    /// Number of pods that it counts; if it is exhausted, without finished ones.
    #[serde(skip)]
    pub expected_pods: i64,
    /// True if the budget always allows the eviction of unready pods.
    #[serde(skip)]
    always_allows_unready: bool,
    #[serde(skip)]
    pub selector: Json,
    /// Kinds of its owners.
    #[serde(skip)]
    pub owners: Vec<String>,
    /// True if it has `maxUnavailable` or a percentage, so that it depends on the scale of the pods' controllers.
    #[serde(skip)]
    pub is_relative: bool,
    /// True if it requires all pods, however many there are.
    #[serde(skip)]
    pub requires_all: bool,
    /// Reason why Kubernetes cannot evaluate it. Its numbers are outdated then.
    #[serde(skip)]
    pub failure: Option<String>,
}

impl Budget {
    /// Returns true if the budget selects the pod.
    pub fn covers(&self, pod: &Pod) -> bool {
        self.selects(&pod.metadata.namespace, &pod.metadata.labels)
    }

    /// Returns true if the budget selects pods with these labels.
    pub fn selects(&self, namespace: &str, labels: &Json) -> bool {
        namespace == self.namespace && matches(&self.selector, labels)
    }

    /// Returns true if evicting the pod does not consume the budget.
    pub fn is_exempt(&self, pod: &Pod) -> bool {
        let enough = self.desired_healthy > 0 && self.current_healthy >= self.desired_healthy;
        pod.is_finished()
            || pod.status.phase == "Pending"
            || pod.is_ending()
            || (!pod.is_ready() && (self.always_allows_unready || enough))
    }

    /// Returns `namespace/name`.
    pub fn full_name(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }

    /// Returns whether it is about one pod, which it requires.
    pub fn requires_its_only_pod(&self) -> bool {
        self.disruptions_allowed <= 0
            && self.failure.is_none()
            && self.current_healthy == 1
            && self.desired_healthy == 1
            && self.expected_pods <= 1
    }

    /// Returns whether it allows no disruption, and would have more healthy pods if all were ready.
    fn lacks_pods(&self) -> bool {
        self.disruptions_allowed <= 0 && self.current_healthy < self.expected_pods
    }

    async fn startup(&self, api: &Api) -> Result<Option<Startup>, ApiError> {
        if !self.lacks_pods() {
            return Ok(None);
        }
        startup::find(api, &self.namespace, &Query::default(), |pod| {
            matches(&self.selector, &pod.labels)
        })
        .await
    }

    pub fn describe(&self) -> String {
        if let Some(reason) = &self.failure {
            let name = self.full_name();
            return format!(
                "PodDisruptionBudget {name} allows no disruption, because Kubernetes cannot evaluate it ({reason})"
            );
        }
        format!(
            "PodDisruptionBudget {}/{} allows {} disruptions ({} pods healthy, {} required)",
            self.namespace,
            self.name,
            self.disruptions_allowed,
            self.current_healthy,
            self.desired_healthy
        )
    }
}

/// The present state of the budgets.
pub(super) struct Budgets {
    pub all: Vec<Budget>,
    /// Starting pods that budgets wait for, by the name of the budget.
    pub startups: HashMap<String, Startup>,
}

impl Budgets {
    /// Reads all budgets, and finds out what those of these pods wait for.
    pub(super) async fn read(api: &Api, pods: &[&Pod]) -> Result<Self, ApiError> {
        let budgets = all(api).await?;
        let mut startups = HashMap::new();
        for budget in &budgets {
            if pods.iter().any(|pod| budget.covers(pod))
                && let Some(startup) = budget.startup(api).await?
            {
                startups.insert(budget.full_name(), startup);
            }
        }
        Ok(Self { all: budgets, startups })
    }

    /// Returns the starting pod that the budget of a pod waits for.
    pub(super) fn startup(&self, pod: &Pod) -> Option<&Startup> {
        self.startups.get(&self.all.iter().find(|budget| budget.covers(pod))?.full_name())
    }
}

/// Returns the path of all budgets. policy/v1 exists since Kubernetes 1.21, policy/v1beta1 until 1.24.
pub(super) async fn path(api: &Api) -> Result<CollectionPath, ApiError> {
    let version = if has_version(api, "policy/v1").await? { "policy/v1" } else { "policy/v1beta1" };
    CollectionPath::new(version, None, "poddisruptionbudgets")
}

/// Lists all budgets.
pub async fn all(api: &Api) -> Result<Vec<Budget>, ApiError> {
    let path = path(api).await?;
    let mut budgets: Vec<_> =
        api.list_brief(&path, &Query::default()).await?.iter().filter_map(read).collect();

    // With a number as `minAvailable`, Kubernetes also expects the pods that have finished.
    let finished =
        Query::default().with("fieldSelector", "status.phase!=Pending,status.phase!=Running");
    for budget in &mut budgets {
        if budget.lacks_pods() && !budget.is_relative {
            let pods = unless_hidden(pod::in_namespace(api, &budget.namespace, &finished).await)?;
            let own = pods
                .iter()
                .filter(|pod| pod.is_finished() && matches(&budget.selector, &pod.metadata.labels));
            budget.expected_pods -= own.count() as i64;
        }
    }
    Ok(budgets)
}

/// A condition in the status of a budget.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Condition {
    reason: String,
    message: String,
}

/// Parses a budget from an API object.
pub fn read(object: &Json) -> Option<Budget> {
    let text = |pointer: &str| object.pointer(pointer).and_then(Json::as_str).map(str::to_owned);
    let number = |pointer: &str| object.pointer(pointer).and_then(Json::as_i64).unwrap_or(0);
    let conditions = Vec::<Condition>::deserialize(&object["status"]["conditions"]);
    let failed = conditions.into_iter().flatten().find(|one| one.reason == "SyncFailed");
    Some(Budget {
        failure: failed.map(|condition| condition.message),
        namespace: text("/metadata/namespace")?,
        name: text("/metadata/name")?,
        disruptions_allowed: number("/status/disruptionsAllowed"),
        current_healthy: number("/status/currentHealthy"),
        desired_healthy: number("/status/desiredHealthy"),
        expected_pods: number("/status/expectedPods"),
        always_allows_unready: text("/spec/unhealthyPodEvictionPolicy").as_deref()
            == Some("AlwaysAllow"),
        selector: object.pointer("/spec/selector").cloned().unwrap_or(Json::Null),
        owners: (object["metadata"]["ownerReferences"].as_array().into_iter().flatten())
            .filter_map(|owner| Some(owner["kind"].as_str()?.to_owned()))
            .collect(),
        requires_all: [json!(0), json!("0%")].contains(&object["spec"]["maxUnavailable"])
            || object["spec"]["minAvailable"] == "100%",
        is_relative: !object["spec"]["minAvailable"].is_number(),
    })
}
