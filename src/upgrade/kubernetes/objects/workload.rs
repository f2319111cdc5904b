//! Controllers of pods, with the fields that decisions read.

use super::job::FailurePolicy;
use super::pod::BriefSpec;
use super::selector::LabelSelector;
use super::{Condition, IntOrString, ObjectMeta, Owner, Partial};
use crate::{Api, ApiError, CollectionPath, Query};
use kup_node::partial;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde::de::value::StrDeserializer;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Deserialize)]
pub enum Kind {
    DaemonSet,
    #[default]
    Deployment,
    Job,
    ReplicaSet,
    ReplicationController,
    StatefulSet,
}

partial::structs! {
    /// A workload. `T` is the part of its pod template that the reader needs: thousands of complete ones need gigabytes.
    pub struct Workload<T: Default = Partial<BriefSpec>> {
        /// The objects in a list have no kind, so [`list`] sets it.
        pub kind: Kind,
        pub metadata: ObjectMeta,
        pub spec: Spec<T>,
        pub status: Status,
    }

    pub struct Spec<T: Default> {
        pub replicas: Option<i64>,
        pub min_ready_seconds: u64,
        pub selector: LabelSelector,
        pub paused: bool,
        #[serde(alias = "updateStrategy")]
        strategy: Strategy,
        pub template: T,
        pub volume_claim_templates: Vec<Partial>,
        // A Job.
        pub(super) backoff_limit: i64,
        pub(super) backoff_limit_per_index: Option<i64>,
        pub(super) pod_failure_policy: FailurePolicy,
    }

    struct Strategy {
        r#type: String,
        rolling_update: RollingUpdate,
    }

    struct RollingUpdate {
        max_surge: Option<IntOrString>,
        max_unavailable: Option<IntOrString>,
    }

    pub struct Status {
        observed_generation: Option<i64>,
        pub conditions: Vec<Condition>,
        pub replicas: i64,
        pub ready_replicas: Option<i64>,
        pub updated_replicas: i64,
        pub available_replicas: i64,
        unavailable_replicas: i64,
        // A StatefulSet.
        current_revision: Option<String>,
        update_revision: Option<String>,
        // A DaemonSet.
        pub desired_number_scheduled: Option<i64>,
        pub updated_number_scheduled: i64,
        number_ready: i64,
        // A Job.
        active: i64,
        pub ready: Option<i64>,
        pub(super) failed: i64,
    }
}

impl Kind {
    /// Returns the kind of an owner, if it is a workload of Kubernetes itself. Other groups use the same names.
    pub fn from_owner(owner: &Owner) -> Option<Self> {
        let kind = StrDeserializer::<serde::de::value::Error>::new(&owner.kind);
        Self::deserialize(kind).ok().filter(|_| !owner.api_version.contains('.'))
    }

    pub fn api_version(self) -> &'static str {
        match self {
            Self::Job => "batch/v1",
            Self::ReplicationController => "v1",
            _ => "apps/v1",
        }
    }

    /// Returns the plural name, as used in paths.
    fn plural(self) -> String {
        format!("{self:?}s").to_lowercase()
    }

    /// Returns the plural name with the group, such as `deployments.apps`.
    pub fn resource(self) -> String {
        match self.api_version().split_once('/') {
            Some((group, _)) => format!("{}.{group}", self.plural()),
            None => self.plural(),
        }
    }

    pub fn collection(self, namespace: Option<&str>) -> Result<CollectionPath, ApiError> {
        CollectionPath::new(self.api_version(), namespace, &self.plural())
    }
}

/// Lists the workloads of a kind in a namespace, or in the whole cluster.
pub async fn list<T: Default + DeserializeOwned>(
    api: &Api,
    kind: Kind,
    namespace: Option<&str>,
    query: &Query,
) -> Result<Vec<Workload<T>>, ApiError> {
    let all: Vec<Workload<T>> = api.list_as(&kind.collection(namespace)?, query).await?;
    Ok(all.into_iter().map(|workload| Workload { kind, ..workload }).collect())
}

/// Returns a workload, or None if it does not exist.
pub async fn find<T: Default + DeserializeOwned>(
    api: &Api,
    kind: Kind,
    namespace: &str,
    name: &str,
) -> Result<Option<Workload<T>>, ApiError> {
    let found: Option<Workload<T>> =
        api.fetch_at(&*kind.collection(Some(namespace))?.object(name)?).await?;
    Ok(found.map(|workload| Workload { kind, ..workload }))
}

impl<T: Default> Workload<T> {
    pub fn wanted_pods(&self) -> i64 {
        match self.kind {
            Kind::DaemonSet => self.status.desired_number_scheduled.unwrap_or(0),
            Kind::Job => self.status.active,
            _ => self.spec.replicas.unwrap_or(1),
        }
    }

    pub fn ready_pods(&self) -> i64 {
        match self.kind {
            Kind::DaemonSet => self.status.number_ready,
            _ => self.status.ready_replicas.unwrap_or(0),
        }
    }

    /// Returns a string that changes with its pod template, but not with its number of replicas.
    pub fn revision(&self) -> &str {
        match self.kind {
            Kind::Deployment => &self.metadata.annotations.revision,
            Kind::DaemonSet => &self.metadata.annotations.template_generation,
            _ => self.status.update_revision.as_deref().unwrap_or_default(),
        }
    }

    /// Returns whether a changed template reaches a pod only when somebody deletes it.
    pub fn is_updated_on_delete(&self) -> bool {
        self.spec.strategy.r#type == "OnDelete"
    }

    /// Returns whether a DaemonSet replaces one pod after another without a pause, as it does by default.
    pub fn has_default_pace(&self) -> bool {
        matches!(self.spec.strategy.rolling_update.max_unavailable, Some(IntOrString::Int(1)))
            && !self.is_updated_on_delete()
            && self.spec.min_ready_seconds == 0
    }

    /// Returns whether a rollout of a Deployment runs additional pods.
    pub fn can_surge(&self) -> bool {
        let Strategy { r#type, rolling_update } = &self.spec.strategy;
        r#type != "Recreate" && !rolling_update.max_surge.as_ref().is_some_and(IntOrString::is_zero)
    }

    /// Returns whether its status is about its last change.
    pub fn is_observed(&self) -> bool {
        self.status.observed_generation == self.metadata.generation
    }

    pub fn has_condition(&self, kind: &str) -> bool {
        Condition::find(&self.status.conditions, kind).is_some_and(Condition::is_true)
    }

    /// Returns a reference to it, for the objects that it owns.
    pub(crate) fn as_owner(&self) -> Owner {
        Owner {
            api_version: self.kind.api_version().to_owned(),
            kind: format!("{:?}", self.kind),
            name: self.metadata.name.clone(),
            uid: self.metadata.uid.clone(),
            ..Owner::default()
        }
    }

    /// Returns whether a StatefulSet has pods of only one revision.
    pub fn has_one_revision(&self) -> bool {
        self.status.current_revision == self.status.update_revision
    }

    /// Returns whether its latest revision is rolled out and ready, by the rules of kubernetes.core.
    pub fn is_rolled_out(&self) -> bool {
        let (status, wanted) = (&self.status, self.wanted_pods());
        let is_ready = self.ready_pods() == wanted;

        let is_complete = match self.kind {
            Kind::Job => return true,
            Kind::Deployment => {
                status.replicas == wanted
                    && status.available_replicas == wanted
                    && status.unavailable_replicas == 0
            }
            Kind::ReplicaSet | Kind::ReplicationController => status.replicas == wanted && is_ready,
            Kind::DaemonSet => {
                let is_updated = status.updated_number_scheduled == wanted;
                status.desired_number_scheduled.is_some()
                    && is_ready
                    && (is_updated || self.is_updated_on_delete())
            }
            Kind::StatefulSet => {
                let is_updated = self.has_one_revision() && status.updated_replicas == wanted;
                status.replicas == wanted && is_ready && (is_updated || self.is_updated_on_delete())
            }
        };
        is_complete && self.is_observed()
    }
}
