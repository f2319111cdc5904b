//! Pods, with the fields that drains and checks use.

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::resources::Amounts;
use super::{Api, ApiError, CollectionPath, Query};

static PODS: CollectionPath = CollectionPath::fixed("/api/v1/pods");

/// A pod without most of its fields: tens of thousands of complete pods need gigabytes.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Pod {
    pub metadata: Metadata,
    pub spec: Spec,
    pub status: Status,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Metadata {
    pub namespace: String,
    pub name: String,
    pub labels: Json,
    annotations: Annotations,
    owner_references: Vec<Owner>,
    /// Time at which its grace period ends.
    pub deletion_timestamp: Option<String>,
    pub finalizers: Vec<String>,
}

impl Metadata {
    pub fn controller(&self) -> Option<&Owner> {
        self.owner_references.iter().find(|owner| owner.controller)
    }

    /// Returns whether an annotation forbids starting a replacement of a pod before its eviction.
    pub fn forbids_replacement(&self) -> bool {
        self.annotations.replace_first.as_deref().is_some_and(|value| value != "true")
    }
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct Annotations {
    #[serde(rename = "kubernetes.io/config.mirror")]
    mirror: Option<IgnoredAny>,
    #[serde(rename = "kup-play.dev/replace-first")]
    replace_first: Option<Box<str>>,
}

/// Owner of an object.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Owner {
    pub kind: String,
    pub name: String,
    controller: bool,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Spec {
    /// Empty if the pod waits for a node.
    pub node_name: String,
    pub node_selector: Json,
    pub affinity: Json,
    pub tolerations: Vec<Toleration>,
    pub containers: Vec<Container>,
    pub init_containers: Vec<Container>,
    host_network: bool,
    volumes: Volumes,
    /// Requests of the whole pod.
    pub resources: Resources,
    pub overhead: Amounts,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub struct Toleration {
    pub key: String,
    pub operator: String,
    pub value: String,
    pub effect: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Container {
    pub image: String,
    pub resources: Resources,
    pub restart_policy: Option<String>,
    ports: Ports,
    readiness_probe: Option<IgnoredAny>,
}

/// Facts about the ports of a container that drains need.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(from = "Vec<Port>")]
struct Ports {
    has_host_port: bool,
}

impl From<Vec<Port>> for Ports {
    fn from(ports: Vec<Port>) -> Self {
        Self { has_host_port: ports.iter().any(|port| port.host_port != 0) }
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Port {
    host_port: u32,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Resources {
    pub requests: Amounts,
}

/// Facts about the volumes of a pod that drains need.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(from = "Vec<Volume>")]
struct Volumes {
    has_empty_dir: bool,
    has_host_path: bool,
    has_writable: bool,
    claims: Vec<String>,
}

impl From<Vec<Volume>> for Volumes {
    fn from(volumes: Vec<Volume>) -> Self {
        let has_empty_dir = volumes.iter().any(|volume| volume.empty_dir.is_some());
        let has_host_path = volumes.iter().any(|volume| volume.host_path.is_some());
        let stores: Vec<_> = volumes.into_iter().filter_map(|volume| volume.store).collect();
        let has_writable = stores.iter().any(|store| !store.read_only);
        let claims = stores.into_iter().filter_map(|store| store.claim_name).collect();
        Self { has_empty_dir, has_host_path, has_writable, claims }
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Volume {
    empty_dir: Option<IgnoredAny>,
    host_path: Option<IgnoredAny>,
    #[serde(rename = "persistentVolumeClaim", alias = "nfs", alias = "iscsi", alias = "fc")]
    #[serde(alias = "rbd", alias = "cephfs", alias = "glusterfs", alias = "csi", alias = "cinder")]
    #[serde(alias = "flexVolume", alias = "awsElasticBlockStore", alias = "gcePersistentDisk")]
    #[serde(alias = "azureDisk", alias = "azureFile", alias = "vsphereVolume")]
    #[serde(alias = "portworxVolume")]
    store: Option<Store>,
}

/// A volume whose data outlive the pod.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Store {
    claim_name: Option<String>,
    read_only: bool,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Status {
    pub phase: String,
    conditions: Conditions,
}

/// Facts about the conditions of a pod that drains need.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(from = "Vec<Condition>")]
struct Conditions {
    is_ready: bool,
}

impl From<Vec<Condition>> for Conditions {
    fn from(conditions: Vec<Condition>) -> Self {
        let ready = conditions.iter().find(|condition| condition.kind == "Ready");
        Self { is_ready: ready.is_some_and(|condition| condition.status == "True") }
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Condition {
    #[serde(rename = "type")]
    kind: String,
    status: String,
}

/// Lists the pods of all namespaces.
pub async fn all(api: &Api) -> Result<Vec<Pod>, ApiError> {
    api.list_as(&PODS, &Query::default()).await
}

impl Pod {
    /// Reads a complete pod.
    pub fn read(object: &Json) -> Result<Self, ApiError> {
        Self::deserialize(object)
            .map_err(|error| ApiError::Other(format!("cannot read a pod: {error}")))
    }

    /// Returns `namespace/name`.
    pub fn name(&self) -> String {
        format!("{}/{}", self.metadata.namespace, self.metadata.name)
    }

    /// Returns whether the pod is static: the API has only a copy of it.
    pub fn is_mirror(&self) -> bool {
        self.metadata.annotations.mirror.is_some()
    }

    pub fn is_ending(&self) -> bool {
        self.metadata.deletion_timestamp.is_some()
    }

    /// Returns whether all containers have ended, and will not start again.
    pub fn is_finished(&self) -> bool {
        matches!(self.status.phase.as_str(), "Succeeded" | "Failed")
    }

    pub fn is_ready(&self) -> bool {
        self.status.conditions.is_ready
    }

    pub fn has_empty_dir(&self) -> bool {
        self.spec.volumes.has_empty_dir
    }

    pub fn has_host_path(&self) -> bool {
        self.spec.volumes.has_host_path
    }

    /// Returns whether it can write to a claim, or to another volume that outlives it.
    pub fn has_writable_volume(&self) -> bool {
        self.spec.volumes.has_writable
    }

    pub fn has_readiness_probe(&self) -> bool {
        self.spec.containers.iter().any(|container| container.readiness_probe.is_some())
    }

    pub fn has_host_port(&self) -> bool {
        let mut containers = self.spec.containers.iter().chain(&self.spec.init_containers);
        self.spec.host_network || containers.any(|container| container.ports.has_host_port)
    }

    /// Returns whether it is ready, and is not ending.
    pub fn is_available(&self) -> bool {
        self.is_ready() && !self.is_ending() && !self.is_finished()
    }

    /// Returns the names of the claims that the pod uses.
    pub fn claims(&self) -> &[String] {
        &self.spec.volumes.claims
    }

    /// Returns what the scheduler reserves for the pod.
    pub fn requests(&self) -> Amounts {
        let mut sum = Amounts::default();
        // Init containers run one after the other, except those that keep running.
        let mut peak = Amounts::default();
        for container in &self.spec.init_containers {
            let mut now = sum.clone();
            now.add(&container.resources.requests);
            peak.merge(&now, i64::max);
            if container.restart_policy.as_deref() == Some("Always") {
                sum = now;
            }
        }
        for container in &self.spec.containers {
            sum.add(&container.resources.requests);
        }
        sum.merge(&peak, i64::max);
        // Requests of the whole pod replace those of its containers.
        let replace = |own, whole| if whole > 0 { whole } else { own };
        sum.merge(&self.spec.resources.requests, replace);
        sum.add(&self.spec.overhead);
        Amounts { pods: 1000, ..sum }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn init_containers_count_with_the_sidecars_before_them() {
        let container = |cpu: &str| json!({"resources": {"requests": {"cpu": cpu}}});
        let mut sidecar = container("100m");
        sidecar["restartPolicy"] = json!("Always");
        let cpu = |init: Vec<Json>| {
            let containers = [container("300m"), container("200m")];
            let pod = json!({"spec": {"initContainers": init, "containers": containers}});
            Pod::read(&pod).expect("a pod").requests().cpu
        };
        assert_eq!(cpu(vec![container("400m")]), 500);
        assert_eq!(cpu(vec![sidecar.clone(), container("400m")]), 600);
        assert_eq!(cpu(vec![sidecar, container("1")]), 1100);
    }
}
