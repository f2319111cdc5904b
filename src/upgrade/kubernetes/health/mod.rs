//! Health of everything that applications consist of: workloads, Services, volumes, webhooks, APIs.

mod baseline;
mod census;
mod checks;
mod comparison;
mod crashes;
mod damage;
mod objects;
mod pods;
mod reach;
pub mod recovery;
mod services;
mod survey;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

pub use self::baseline::{Baseline, FleetPlan, Upgrade, is_record};
use self::census::Census;
pub use self::comparison::{Comparison, Demands};
use self::objects::Objects;
pub use self::reach::{Addresses, Reach};
pub(crate) use self::services::wants_no_pods;
pub use self::survey::Survey;
use super::fingerprint::Fingerprint;
use super::startup::{self, Startup};
use super::{Api, ApiError, Query};
use kup_host::lists::first_clauses;
use kup_host::module_utils::glob;

/// The revisions of workloads' pod templates, by `NAMESPACE/NAME`.
type Revisions = BTreeMap<Fingerprint, String>;

/// Label of the Jobs that run this program. They end as failed when their node is drained, and others continue
/// their work.
pub const UPGRADE_LABEL: &str = "kup-play.dev/upgrade";

/// An object that does not work, and the reason.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Unhealthy {
    /// `NAMESPACE/KIND.GROUP/NAME`
    pub object: String,
    pub reason: String,
    /// The pods of a workload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pods: Option<Pods>,
    /// Number of nodes that have a ready pod of the last change, while a DaemonSet is rolled out.
    #[serde(skip)]
    pub rolled_out: Option<i64>,
    /// Time of its creation, or that of the workloads behind it if all of them are newer.
    #[serde(skip)]
    created: Option<Timestamp>,
    /// The revision of a workload, or those of the workloads behind the Services that it lacks.
    #[serde(skip)]
    revisions: Revisions,
    /// True if it cannot recover, as a Job that has failed.
    #[serde(skip)]
    is_final: bool,
    /// Workloads behind the Services that it lacks, as `NAMESPACE/NAME`, each with its number of replicas.
    #[serde(skip)]
    workloads: BTreeMap<String, i64>,
    /// These Services, for a Service or an Ingress. A webhook or an API without its workload hinders others.
    #[serde(skip)]
    services: Vec<String>,
    /// True for a DaemonSet that no longer selects some nodes.
    #[serde(skip)]
    has_lost_nodes: bool,
    /// True for a controller that is known only from its pods, such as the custom resource of an operator.
    #[serde(skip)]
    is_other_controller: bool,
    /// True for a workload whose pods are all ready, and only have to stay up after a crash.
    #[serde(skip)]
    pub is_on_probation: bool,
    /// True if the pods that are left of its Services have all succeeded.
    #[serde(skip)]
    has_only_succeeded: bool,
    /// Facts that explain the reason, such as a pod that cannot start. A change of them is not progress.
    #[serde(skip)]
    causes: Vec<String>,
}

/// Numbers of the pods of a workload. A DaemonSet wants none on a dead node.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct Pods {
    ready: i64,
    wanted: i64,
}

impl Pods {
    fn missing(self) -> i64 {
        (self.wanted - self.ready).max(0)
    }
}

impl Unhealthy {
    pub fn new(object: String, reason: String) -> Self {
        Self { object, reason, ..Self::default() }
    }

    /// Returns `NAMESPACE/NAME`.
    pub fn short_name(&self) -> String {
        let mut parts = self.object.split('/');
        format!("{}/{}", parts.next().unwrap_or_default(), parts.next_back().unwrap_or_default())
    }

    pub fn line(&self) -> String {
        format!("{}: {}", self.object, self.explanation())
    }

    /// Returns the reason with its causes.
    pub fn explanation(&self) -> String {
        match self.causes.is_empty() {
            true => self.reason.clone(),
            false => format!("{} ({})", self.reason, self.causes.join(", and ")),
        }
    }

    fn matches(&self, patterns: &[String]) -> bool {
        patterns.iter().any(|pattern| glob::matches(pattern, &self.object))
    }

    /// Returns a string that changes when the object makes progress.
    pub fn state(&self) -> String {
        format!("{}: {} {:?}", self.object, self.reason, self.rolled_out)
    }
}

/// Health of a cluster at some time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Health {
    /// Time in RFC 3339 format.
    pub at: String,
    /// Number of objects that were checked.
    pub checked: usize,
    /// Each `object` that is not healthy, with the `reason`; a workload also with its `ready` and `wanted` `pods`.
    #[schemars(with = "Vec<serde_json::Map<String, Json>>")]
    pub unhealthy: Vec<Unhealthy>,
    /// Without `before`, the number of ready pods that keep crashing, by workload (`NAMESPACE/NAME`). A later comparison does
    /// without them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unstable: BTreeMap<String, i64>,
    /// Workloads and Services (`NAMESPACE/NAME`) whose pods cannot come back after their eviction.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    #[schemars(skip)]
    pub lost: BTreeSet<String>,
    /// The lookups, connections and kubelets that worked. Only a baseline of a procedure has them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(skip)]
    pub reach: Reach,
    /// Only a baseline has it, and not one of an earlier release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    census: Option<Census>,
}

impl Health {
    /// Returns the health at a time when these objects did not work.
    pub fn with_unhealthy(at: &str, objects: &[String]) -> Self {
        let unhealthy = objects.iter().map(|object| Unhealthy::new(object.clone(), String::new()));
        Self { at: at.to_owned(), unhealthy: unhealthy.collect(), ..Self::default() }
    }

    /// Returns the nodes whose kubelets were evicting pods, if this is a baseline that tells.
    pub fn nodes_under_pressure(&self) -> Option<&BTreeSet<String>> {
        self.census.as_ref().map(|census| &census.under_pressure)
    }

    /// Reads all objects and checks them.
    pub async fn read(api: &Api) -> Result<Self, ApiError> {
        Ok(Self::from_objects(&Objects::read(api).await?, Timestamp::now()))
    }

    /// Removes the objects that match one of these patterns.
    #[must_use]
    pub fn without(mut self, patterns: &[String]) -> Self {
        self.unhealthy.retain(|one| !one.matches(patterns));
        self
    }
}

/// Returns the name by which results and `health_ignore` know a node.
pub fn node_object(name: &str) -> String {
    format!("_cluster/nodes/{name}")
}

/// Lists objects with their reasons in one sentence.
pub fn describe(objects: &[Unhealthy]) -> String {
    const NAMED: usize = 10;

    first_clauses(objects.iter().map(Unhealthy::line), NAMED)
}

/// Returns a pod of these objects that is still starting.
pub async fn startup(api: &Api, objects: &[Unhealthy]) -> Result<Option<Startup>, ApiError> {
    let workloads: Vec<_> =
        objects.iter().filter(|one| one.pods.is_some()).map(Unhealthy::short_name).collect();
    startup::find_in_workloads(api, &workloads, &Query::default().with("resourceVersion", "0"))
        .await
}
