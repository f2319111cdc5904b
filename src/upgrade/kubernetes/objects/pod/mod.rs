//! Pods, with the fields that drains and checks use.

mod crashes;
pub mod detail;
mod handler;
mod spread;
mod volumes;

use std::net::IpAddr;

use jiff::{SignedDuration, Timestamp};

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

pub(crate) use self::crashes::Crash;
use self::crashes::Runs;
pub use self::crashes::{PROBATION, failing_workloads};
pub use self::detail::PodDetail;
use self::handler::Handler;
pub use self::spread::Spread;
pub use self::volumes::Writable;
use self::volumes::{Mounts, Volumes};
use super::selector::{Affinity, NodeSelector, PodTerm};
use super::{Condition, Object, ObjectMeta, Owner, Partial, StringMap, decode};
use crate::node::Taint;
use crate::path::field_is;
use crate::resources::Amounts;
use crate::{Api, ApiError, CollectionPath, Node, Query};
use kup_host::module_utils::Origin;
pub(crate) use kup_node::metadata::HASH;
use kup_node::metadata::Marks;
use kup_node::partial;

/// Time that kubeadm's startup probes give a component, and a minute.
const STARTUP: SignedDuration = SignedDuration::from_mins(5);
/// Labels that GitLab's runner, Jenkins, Woodpecker, Airflow and Spark give the pods of their jobs.
const JOB_LABELS: [&str; 6] = [
    "job.runner.gitlab.com/pod",
    "jenkins/label",
    "woodpecker-ci.org/step",
    "airflow-worker",
    "kubernetes_pod_operator",
    "spark-role",
];
pub(crate) static ALL: CollectionPath = CollectionPath::fixed("/api/v1/pods");

partial::structs! {
    /// A pod without most of its fields: tens of thousands of complete pods need gigabytes.
    pub struct Pod {
        pub metadata: ObjectMeta,
        pub spec: Spec,
        pub status: Status,
    }

    pub struct Spec {
        /// Empty if the pod waits for a node.
        pub node_name: String,
        pub node_selector: StringMap,
        pub affinity: Option<Box<Affinity>>,
        // A Vec would reserve room for four entries in each pod.
        pub tolerations: Box<[Toleration]>,
        pub containers: Box<[Container]>,
        pub init_containers: Box<[Container]>,
        pub priority: i64,
        preemption_policy: Option<Box<str>>,
        topology_spread_constraints: Box<[Spread]>,
        host_network: bool,
        restart_policy: Option<Box<str>>,
        active_deadline_seconds: Option<i64>,
        volumes: Volumes,
        /// Requests of the whole pod.
        pub resources: Resources,
        pub overhead: Amounts,
    }

    pub struct Container {
        pub image: String,
        pub resources: Resources,
        pub restart_policy: Option<String>,
        ports: Ports,
        volume_mounts: Mounts,
        liveness_probe: Option<Handler>,
        readiness_probe: Option<Handler>,
        startup_probe: Option<Handler>,
        lifecycle: Lifecycle,
    }

    struct Lifecycle {
        post_start: Option<Handler>,
        pre_stop: Option<Handler>,
    }

    struct Port {
        name: String,
        host_port: u16,
    }

    pub struct Resources {
        pub requests: Amounts,
        limits: Option<Box<Amounts>>,
    }

    pub struct Status {
        pub phase: String,
        #[serde(rename = "podIP")]
        address: Option<Box<str>>,
        conditions: Conditions,
        container_statuses: Runs,
    }

    /// The fields of a pod's specification that even a list of all pods or templates can afford.
    pub struct BriefSpec {
        pub node_name: String,
        restart_policy: Option<Box<str>>,
    }
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
#[serde(default)]
pub struct Toleration {
    pub key: String,
    pub operator: String,
    pub value: String,
    pub effect: String,
}

/// Facts about the ports of a container that drains need.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(from = "Vec<Port>")]
struct Ports {
    /// Each port, with whether its name says that it serves only probes or metrics.
    of_host: Box<[(u16, bool)]>,
}

impl From<Vec<Port>> for Ports {
    fn from(ports: Vec<Port>) -> Self {
        const MONITORING: [&str; 6] =
            ["health", "liveness", "metric", "probe", "prometheus", "readiness"];
        let of_host = ports.iter().filter(|port| port.host_port != 0);
        let of_host = of_host
            .map(|port| (port.host_port, MONITORING.iter().any(|word| port.name.contains(word))));
        Self { of_host: of_host.collect() }
    }
}

/// Facts about the conditions of a pod that drains need.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(from = "Vec<Condition>")]
struct Conditions {
    is_ready: bool,
    /// Time at which its readiness has last changed.
    since: Option<Timestamp>,
    is_unschedulable: bool,
}

impl From<Vec<Condition>> for Conditions {
    fn from(conditions: Vec<Condition>) -> Self {
        let ready = Condition::find(&conditions, "Ready");
        Self {
            is_ready: ready.is_some_and(Condition::is_true),
            since: ready.and_then(|condition| condition.last_transition_time),
            is_unschedulable: conditions
                .iter()
                .any(|condition| condition.kind == "PodScheduled" && condition.status == "False"),
        }
    }
}

impl Status {
    /// Returns the reason why the pod cannot start, in the words of kubectl.
    pub(crate) fn obstacle(&self) -> Option<&str> {
        let unschedulable = self.conditions.is_unschedulable.then_some("Unschedulable");
        unschedulable.or(self.container_statuses.obstacle.as_deref())
    }
}

/// Lists the pods of all namespaces.
pub async fn all(api: &Api) -> Result<Vec<Pod>, ApiError> {
    api.list_as(&ALL, &Query::default()).await
}

/// Lists the pods of all namespaces with only the node and the restart policy of their spec, which takes most of the memory. An
/// account that must not see them gets none.
pub async fn all_briefly(api: &Api) -> Result<Vec<Pod>, ApiError> {
    let all: Vec<Partial<BriefSpec, Status>> =
        crate::api::unless_hidden(api.list_as(&ALL, &Query::default()).await)?;
    let pods = all.into_iter().map(|Partial { metadata, spec, status }| {
        let BriefSpec { node_name, restart_policy } = spec;
        Pod { metadata, spec: Spec { node_name, restart_policy, ..Spec::default() }, status }
    });
    Ok(pods.collect())
}

/// Lists the pods of a node from the API server's cache, which has an index for that.
pub async fn on_node(api: &Api, node: &str) -> Result<Vec<Pod>, ApiError> {
    api.list_as(&ALL, &query_for_node(node)?.with("resourceVersion", "0")).await
}

/// Lists the static pods of a component of the control plane.
pub async fn of_component(api: &Api, component: &str) -> Result<Vec<PodDetail>, ApiError> {
    api.all(Some("kube-system"), &Query::default().with_labels(&format!("component={component}")))
        .await
}

/// Lists the API servers that run as static pods.
pub async fn apiservers(api: &Api) -> Result<Vec<PodDetail>, ApiError> {
    of_component(api, "kube-apiserver").await
}

/// Returns the query that selects the pods on a node.
pub(crate) fn query_for_node(node: &str) -> Result<Query, ApiError> {
    Ok(Query::default().with("fieldSelector", &field_is("spec.nodeName", node)?))
}

impl Object for Pod {
    const RESOURCE: (&str, &str) = ("v1", "pods");
}

impl Pod {
    /// Returns whether an init container has a higher limit than the whole pod.
    pub fn has_init_limit_above_its_own(&self) -> bool {
        let Some(own) = &self.spec.resources.limits else { return false };
        let mut limits = self
            .spec
            .init_containers
            .iter()
            .filter_map(|container| container.resources.limits.as_ref());
        limits.any(|limits| limits.exceeds(own))
    }

    /// Reads a complete pod.
    pub fn read(object: &Json) -> Result<Self, ApiError> {
        decode(object)
    }

    /// Returns `namespace/name`.
    pub fn name(&self) -> String {
        self.metadata.short_name()
    }

    /// Returns `namespace/name` of its Deployment, or of another controller.
    pub fn workload(&self) -> Option<String> {
        self.metadata.workload()
    }

    /// Returns where it comes from, if a controller has created it.
    pub(crate) fn origin(&self) -> Option<Origin> {
        Some(Origin {
            pod: self.name(),
            controller: self.metadata.controller()?.uid.clone(),
            created: self.metadata.creation_timestamp?.to_string(),
        })
    }

    /// Returns whether the scheduler would remove another pod to make room for it.
    pub fn can_preempt(&self, other: &Self) -> bool {
        self.spec.preemption_policy.as_deref() != Some("Never")
            && other.spec.priority < self.spec.priority
    }

    pub fn is_of_daemon_set(&self) -> bool {
        self.metadata.controller().is_some_and(|owner| owner.kind == "DaemonSet")
    }

    /// Returns whether a drain would take it away from its node while it runs.
    pub fn is_movable(&self) -> bool {
        !(self.is_of_daemon_set() || self.is_mirror() || self.is_finished() || self.is_ending())
    }

    pub fn stateful_set(&self) -> Option<&Owner> {
        self.metadata.controller().filter(|owner| owner.kind == "StatefulSet")
    }

    /// Returns whether a drain has left it as the only ready pod of its StatefulSet.
    pub(crate) fn was_last_member(&self) -> bool {
        self.metadata.annotations.last_member.is_some()
    }

    /// Returns whether its annotations request an address, which a second pod of its template would have too.
    pub fn has_fixed_address(&self) -> bool {
        let Marks { networks, calico_addresses, calico_own_addresses, .. } =
            &self.metadata.annotations;
        networks.contains("\"ips\"")
            || networks.contains("\"mac\"")
            || calico_addresses.is_some()
            || calico_own_addresses.is_some()
    }

    /// Returns the nodes that its affinity requires.
    pub fn required_nodes(&self) -> Option<&NodeSelector> {
        self.spec.affinity.as_ref()?.node_affinity.required.as_ref()
    }

    /// Returns the terms of the pods that it has to run next to.
    pub fn affinities(&self) -> &[PodTerm] {
        self.spec.affinity.as_ref().map_or(&[], |affinity| &affinity.pod_affinity.required)
    }

    /// Returns the terms of the pods that it must not run next to.
    pub fn anti_affinities(&self) -> &[PodTerm] {
        self.spec.affinity.as_ref().map_or(&[], |affinity| &affinity.pod_anti_affinity.required)
    }

    /// Returns whether the taints of a node let the scheduler place it there.
    pub fn tolerates_all(&self, node: &Node) -> bool {
        node.spec.taints.iter().all(|taint| self.tolerates(taint))
    }

    pub fn tolerates(&self, taint: &Taint) -> bool {
        let matches = |Toleration { key, operator, value, effect }: &Toleration| {
            let is_any = operator == "Exists";
            // Exists without a key tolerates every taint.
            let same_key = *key == taint.key || (key.is_empty() && is_any);
            let same_effect = effect.is_empty() || *effect == taint.effect;
            same_key && same_effect && (is_any || *value == taint.value)
        };
        taint.effect == "PreferNoSchedule" || self.spec.tolerations.iter().any(matches)
    }

    /// Returns whether the pod is static: the API has only a copy of it.
    pub fn is_mirror(&self) -> bool {
        self.metadata.annotations.mirror.is_some()
    }

    pub fn is_ending(&self) -> bool {
        self.metadata.is_ending()
    }

    /// Returns whether all containers have ended, and will not start again.
    pub fn is_finished(&self) -> bool {
        matches!(self.status.phase.as_str(), "Succeeded" | "Failed")
    }

    pub fn is_ready(&self) -> bool {
        self.status.conditions.is_ready
    }

    /// Returns whether it has not been ready for as long as a startup can take.
    pub fn has_long_been_unready(&self, now: Timestamp) -> bool {
        let since = self.status.conditions.since;
        !self.is_ready() && since.is_some_and(|since| now.duration_since(since) > STARTUP)
    }

    pub fn has_readiness_probe(&self) -> bool {
        self.spec.containers.iter().any(|container| container.readiness_probe.is_some())
    }

    pub fn has_host_network(&self) -> bool {
        self.spec.host_network
    }

    pub fn has_host_port(&self) -> bool {
        self.spec.host_network || self.host_ports().next().is_some()
    }

    /// Returns the ports that it declares on its node's address.
    pub fn host_ports(&self) -> impl Iterator<Item = u16> {
        self.containers().flat_map(|container| &container.ports.of_host).map(|(port, _)| *port)
    }

    /// Returns the host ports that clients may reach by the node's address. Monitoring and the other parts of a system
    /// component find a pod wherever it runs.
    pub fn client_ports(&self) -> impl Iterator<Item = u16> {
        let all = self.containers().flat_map(|container| &container.ports.of_host);
        all.filter(|(port, is_monitoring)| {
            matches!(port, 80 | 443) || !is_monitoring && !self.is_system_component()
        })
        .map(|(port, _)| *port)
    }

    fn containers(&self) -> impl Iterator<Item = &Container> {
        self.spec.containers.iter().chain(&self.spec.init_containers)
    }

    /// Returns whether it finishes when its containers have succeeded.
    pub(crate) fn can_finish(&self) -> bool {
        matches!(self.spec.restart_policy.as_deref(), Some("Never" | "OnFailure"))
    }

    /// Returns whether it belongs to a workload that is meant to keep running.
    pub fn is_long_lived(&self) -> bool {
        self.metadata.controller().is_some()
            && !(self.can_finish() || self.is_mirror() || self.is_ending())
    }

    /// Returns whether it has no controller, and finishes when its containers have succeeded.
    pub fn is_one_off(&self) -> bool {
        self.can_finish()
            && self.metadata.controller().is_none()
            && !self.is_finished()
            && !self.is_ending()
    }

    /// Returns whether it is a running step of a custom controller, such as a workflow, that no container restart repeats.
    pub fn is_custom_job(&self) -> bool {
        // Spark's driver is a pod, which replaces its executors.
        const RECREATING: [&str; 4] = ["Job", "Node", "Pod", "StatefulSet"];
        // Longhorn's servers never finish, and it creates them again.
        const OF_LONGHORN: [&str; 3] = ["BackingImageManager", "InstanceManager", "ShareManager"];
        let recreates = |owner: &Owner| {
            RECREATING.contains(&&*owner.kind)
                || owner.api_version.starts_with("longhorn.io/")
                    && OF_LONGHORN.contains(&&*owner.kind)
        };

        self.spec.restart_policy.as_deref() == Some("Never")
            && self.metadata.controller().is_some_and(|owner| !recreates(owner))
            && !self.is_finished()
    }

    /// Returns whether an operator has created it for its node, as Longhorn does with its instance managers. Such a pod
    /// does not move: it ends, and returns after the uncordon.
    pub fn belongs_to_node(&self) -> bool {
        let names_node = |(key, value): (&String, &String)| {
            key.ends_with("/node") && *value == self.spec.node_name
        };
        self.metadata.controller().is_some_and(|owner| owner.api_version.contains('.'))
            && self.metadata.labels.iter().any(names_node)
    }

    /// Returns whether the cluster itself depends on it, as on a network plugin or a storage system.
    pub fn is_system_component(&self) -> bool {
        /// Priority of the class `system-cluster-critical`.
        const CRITICAL: i64 = 2_000_000_000;
        self.metadata.namespace.ends_with("-system") || self.spec.priority >= CRITICAL
    }

    /// Returns its address, unless it shares that of its node.
    pub(crate) fn own_address(&self) -> Option<IpAddr> {
        self.status.address.as_deref().filter(|_| !self.spec.host_network)?.parse().ok()
    }

    pub fn has_stop_hook(&self) -> bool {
        self.containers().any(|container| container.lifecycle.pre_stop.is_some())
    }

    /// Returns the time from its creation until it became ready, unless a container has restarted since.
    pub fn time_to_ready(&self) -> Option<SignedDuration> {
        let is_first = self.is_ready() && !self.status.container_statuses.has_restarted;
        let since = self.status.conditions.since.filter(|_| is_first)?;
        Some(since.duration_since(self.metadata.creation_timestamp?))
    }

    /// Returns whether it is a one-off pod that is known to finish, unlike a shell that somebody has forgotten.
    pub fn will_finish(&self) -> bool {
        let is_job = JOB_LABELS.iter().any(|label| self.metadata.label(label).is_some());
        self.is_one_off() && (is_job || self.spec.active_deadline_seconds.is_some())
    }

    pub fn is_created_since(&self, time: Timestamp) -> bool {
        self.metadata.creation_timestamp >= Some(time)
    }

    /// Returns whether it is not ready, and has become so at this time or later.
    pub fn has_failed_since(&self, time: Timestamp) -> bool {
        !self.is_ready() && self.status.conditions.since >= Some(time)
    }

    /// Returns whether it is ready, and is not ending.
    pub fn is_available(&self) -> bool {
        self.is_ready() && !self.is_ending() && !self.is_finished()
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
    fn pod_is_unstable_only_after_recent_short_runs() {
        let is_unstable = |restarts: u32, reason: &str, started: &str, finished: &str| {
            let time = |time: &str| format!("2026-01-01T{time}:00Z");
            let terminated =
                json!({"reason": reason, "startedAt": time(started), "finishedAt": time(finished)});
            let container =
                json!({"restartCount": restarts, "lastState": {"terminated": terminated}});
            let pod = Pod::read(&json!({"status": {"containerStatuses": [container]}}));
            pod.expect("a pod").is_unstable(time("10:00").parse().expect("a time"))
        };

        assert!(is_unstable(5, "Error", "09:54", "09:55"));
        assert!(!is_unstable(1, "Error", "09:54", "09:55"));
        assert!(!is_unstable(5, "Unknown", "09:54", "09:55"), "its node has rebooted");
        assert!(
            !is_unstable(5, "Error", "08:00", "09:55")
                && !is_unstable(5, "Error", "09:00", "09:01")
        );
    }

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
