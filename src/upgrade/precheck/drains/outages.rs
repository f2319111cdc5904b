//! Services that the drains will leave without a ready pod, and pods that they replace first to avoid that.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::budgets::{Budgets, obstacle};
use super::evicted::drained;
use super::outage_list::{Outage, Outages};
use super::quorums::{self, Quorum};
use super::room::Room;
use super::scheduling::{Places, Scheduler, is_local};
use super::{jobs, patroni};
use crate::kubernetes::Pod;
use crate::kubernetes::drain::replacement::Obstacle;

use crate::kubernetes::service::Service;
use crate::kubernetes::volume::Volume;
use crate::upgrade::precheck::finding::few;
use crate::upgrade::precheck::input::{Cluster, World};

/// Number of outages that the plan shows.
const SHOWN: usize = 15;
/// Label by which a Service selects one pod of a StatefulSet.
const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";
const ONE_NODE: &str = "with a volume that only one node can use";

/// Expected effects of the drains.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Forecast {
    /// Sentences about the API and each Service that will or may be down, and the StatefulSets that will lose their majority;
    /// the most important first.
    pub outages: Vec<String>,
    /// The same sentences, but only one for the Services of a workload that share their fate.
    #[serde(default)]
    pub workload_outages: Vec<String>,
    /// Pods whose replacement is started before their eviction.
    pub replaced: Vec<String>,
    /// Replaced pods that clients outside of the cluster use, and that have no `preStop` hook.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without_hook: Vec<String>,
    /// Jobs and workflows for which the drains wait, because an eviction would end them for good.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub awaited_jobs: Vec<String>,
}

impl Forecast {
    /// Returns a sentence about the replaced pods, if there are any.
    pub(crate) fn replacements(&self) -> Option<String> {
        let mut text =
            format!("A replacement starts before the eviction of {}", few(&self.replaced));
        if !self.without_hook.is_empty() {
            text += &format!(
                ". Without a preStop hook, a few requests from outside of the cluster can still fail for {}",
                few(&self.without_hook)
            );
        }
        (!self.replaced.is_empty()).then_some(text)
    }

    /// Returns a sentence about the Jobs for which the drains wait, if there are any.
    pub(crate) fn jobs(&self) -> Option<String> {
        (!self.awaited_jobs.is_empty()).then(|| {
            format!(
                "The drains wait, up to their time limit, for these Jobs, which have no retry left: {}",
                few(&self.awaited_jobs)
            )
        })
    }

    /// Returns this number of sentences about the outages of workloads, and one about the rest.
    pub(crate) fn first_outages(&self, count: usize) -> Vec<String> {
        let more = self.workload_outages.len().checked_sub(count).filter(|more| *more > 0);
        let more = more.map(|more| {
            format!("{more} more will or may be down; 'kup-play plan --format json' lists all")
        });
        self.workload_outages.iter().take(count).cloned().chain(more).collect()
    }

    pub(crate) fn lines(&self) -> Vec<String> {
        self.first_outages(SHOWN)
            .into_iter()
            .chain(self.jobs())
            .chain(self.replacements())
            .collect()
    }
}

/// Returns the number of ready pods of each Service that has any.
pub(super) fn ready_pods(cluster: &Cluster) -> HashMap<String, usize> {
    let mut counts = HashMap::new();
    for pod in cluster.pods.iter().filter(|pod| pod.is_available()) {
        for service in cluster.services.leading_to(pod) {
            *counts.entry(service.name()).or_default() += 1;
        }
    }
    counts
}

/// The drain of one batch.
pub(super) struct Drain<'a> {
    pub world: &'a World,
    pub cluster: &'a Cluster,
    pub budgets: &'a Budgets<'a>,
    pub room: &'a Room<'a>,
    pub places: Places<'a, 'a>,
}

pub(crate) fn forecast(world: &World) -> Forecast {
    let Ok(cluster) = &world.cluster else { return Forecast::default() };
    let (scheduler, budgets, room) =
        (Scheduler::new(cluster), Budgets::new(cluster), Room::new(cluster));
    let ready = ready_pods(cluster);
    let (mut outages, mut replaced) = (Outages::default(), BTreeSet::new());
    let (quorums, mut minorities) = (quorums::all(cluster, &budgets), BTreeMap::new());
    let mut waiting = drained(world, cluster, &world.plan.batches.concat());
    for batch in &world.plan.batches {
        let nodes = drained(world, cluster, batch);
        waiting.retain(|node| !nodes.contains(node));
        let drain = Drain {
            world,
            cluster,
            budgets: &budgets,
            room: &room,
            places: scheduler.places(&nodes),
        };
        for quorum in &quorums {
            if let Some(sentence) = drain.minority(quorum, &nodes) {
                minorities.entry(&quorum.name).or_insert(sentence);
            }
        }

        let pending = room.place(&drain.places, &scheduler.evicted(&nodes)).pending;
        let is_crowded = pending.iter().any(|pod| !room.is_lacking(&drain.places, pod));
        let mut services: BTreeMap<String, (&Service, Vec<&Pod>)> = BTreeMap::new();
        for pod in scheduler.evicted(&nodes).into_iter().filter(|pod| pod.is_available()) {
            for service in cluster.services.leading_to(pod) {
                services.entry(service.name()).or_insert((service, Vec::new())).1.push(pod);
            }
            let is_required =
                budgets.covering(pod).iter().any(|(_, it)| it.requires_its_only_pod());
            if is_required && drain.cause(&[pod]).is_none() {
                replaced.insert(pod.name());
            }
        }
        for (name, (service, pods)) in &services {
            if ready[name] != pods.len() {
                continue;
            }

            let effect = match pods[..] {
                [pod] if drain.fails_over(name, pod) => {
                    Some("fails over to another pod of its StatefulSet".to_owned())
                }
                _ => drain.cause(pods).map(|cause| {
                    format!("will be down: {cause}{}", drain.repetition(pods, &waiting))
                }),
            };
            if let Some(effect) = effect {
                outages.add(Outage::new(cluster, service, pods[0], effect, true));
                continue;
            }

            if let [pod] = pods[..] {
                replaced.insert(pod.name());
            }
            let risk = if pods.iter().all(|pod| follows_movable_pod(cluster, pod)) {
                "its pods can start only next to others, which may have to move first"
            } else if is_crowded
                && pods.iter().all(|pod| pod.requests() != Pod::default().requests())
            {
                "the other nodes do not have room for all evicted pods"
            } else {
                continue;
            };
            outages.add(Outage::new(
                cluster,
                service,
                pods[0],
                format!("may be down: {risk}"),
                false,
            ));
        }
    }

    let first: Vec<_> = api_outage(world, cluster)
        .into_iter()
        .chain(patroni::lines(cluster))
        .chain(minorities.into_values())
        .collect();
    let is_external =
        |pod: &Pod| cluster.services.selecting(pod).iter().any(|service| service.is_external());
    let without_hook = cluster
        .pods
        .iter()
        .filter(|pod| !pod.has_stop_hook() && replaced.contains(&pod.name()) && is_external(pod));
    Forecast {
        outages: [first.clone(), outages.by_service()].concat(),
        workload_outages: [first, outages.by_workload()].concat(),
        without_hook: without_hook.map(Pod::name).collect(),
        replaced: replaced.into_iter().collect(),
        awaited_jobs: jobs::awaited(world, cluster),
    }
}

fn api_outage(world: &World, cluster: &Cluster) -> Option<String> {
    let [only] = world.plan.control_planes.as_slice() else { return None };
    world
        .replaces_components(cluster, only)
        .then(|| "The API will be unavailable while its only server restarts".to_owned())
}

/// Returns whether a pod can start only next to others that drains move. The pods of DaemonSets stay.
fn follows_movable_pod(cluster: &Cluster, pod: &Pod) -> bool {
    pod.affinities().iter().any(|term| {
        !cluster.pods.iter().any(|other| other.is_of_daemon_set() && term.selects(pod, other))
    })
}

impl Drain<'_> {
    /// Returns the end of a sentence about an outage, if its pods can move to one of the nodes that are `waiting` for their drain.
    fn repetition(&self, pods: &[&Pod], waiting: &BTreeSet<String>) -> &'static str {
        let [pod] = pods else { return "" };
        let nodes = self.places.nodes_for(pod);
        let all = nodes.len();
        match nodes.filter(|node| waiting.contains(*node)).count() {
            0 => "",
            later if later == all => {
                "; at least twice, as it moves to a node that is drained later"
            }
            _ if self.world.plan.steers => "",
            _ => "; again if it moves to a node that is drained later",
        }
    }

    /// Returns a sentence about a quorum, if the drain of these nodes ends its majority.
    fn minority(&self, quorum: &Quorum<'_>, nodes: &BTreeSet<String>) -> Option<String> {
        let Quorum { name, replicas, ready, spare } = quorum;
        let drained: Vec<_> = quorum.members_on(nodes).collect();
        let stuck: Vec<_> = drained.iter().filter_map(|member| self.why_stuck(member)).collect();
        let places =
            few(drained.iter().map(|member| &member.spec.node_name).collect::<BTreeSet<_>>());

        let cause = if drained.len() <= *spare {
            return None;
        } else if *spare == 0 {
            format!("only {} of its {replicas} pods are ready", ready.len())
        } else if stuck.len() > *spare {
            format!("{} of its {replicas} pods are on {places}, each {}", stuck.len(), stuck[0])
        } else if !self.world.plan.drain.hands_over {
            format!(
                "{} of its {replicas} pods are on {places}, and are evicted at once",
                drained.len()
            )
        } else {
            return None;
        };
        Some(format!("StatefulSet {name} will lose its majority: {cause}"))
    }

    /// Returns whether a program moves a Service from its only pod to another member of the StatefulSet.
    fn fails_over(&self, service: &str, pod: &Pod) -> bool {
        let services = &self.cluster.services;
        let is_this = |own: &&Service| own.name() == service;
        let is_addressed = services.addressing(pod).iter().any(is_this);
        let follows_role = self.world.plan.drain.operators.managing(&pod.metadata.labels).is_some()
            && services.selecting(pod).iter().any(|own| is_this(own) && !own.selects_by(POD_NAME));
        if pod.stateful_set().is_none() || !is_addressed && !follows_role {
            return false;
        }

        let workload = pod.workload();
        let is_drained = |peer: &Pod| {
            self.places
                .all_nodes()
                .any(|(node, is_drained)| is_drained && node.name() == peer.spec.node_name)
        };
        self.cluster.pods.iter().any(|peer| {
            peer.metadata.namespace == pod.metadata.namespace
                && peer.metadata.name != pod.metadata.name
                && peer.is_available()
                && peer.workload() == workload
                && (!is_drained(peer) || is_addressed && self.why_stuck(peer).is_none())
        })
    }

    /// Returns the reason why a Service is down if these are all of its ready pods.
    pub(super) fn cause(&self, pods: &[&Pod]) -> Option<String> {
        if pods.iter().all(|pod| self.cluster.obstacle_of(pod) == Some(Obstacle::CannotReturn)) {
            return Some("its pods cannot be created again".to_owned());
        }
        let [pod] = pods else {
            if !self.world.plan.drain.hands_over {
                return Some(format!(
                    "{} replicas on the drained nodes, which are evicted at once",
                    pods.len()
                ));
            }
            // They go one after the other.
            let reasons: Option<Vec<_>> = pods.iter().map(|pod| self.why_stuck(pod)).collect();
            return Some(format!(
                "{} replicas on the drained nodes, each {}",
                pods.len(),
                reasons?.first()?
            ));
        };
        if let Some((operator, _)) = self.world.plan.drain.operators.managing(&pod.metadata.labels)
        {
            return Some(format!("one pod, which {operator} manages"));
        }
        let volumes: Vec<_> = self.cluster.volumes_of(pod).collect();
        let is_unpinned =
            |volume: &&Volume| volume.host_path().is_some() && !is_local(self.cluster, volume);
        let reason = match obstacle(self.world, self.cluster, self.budgets, pod) {
            Some(Obstacle::WritableVolume) if volumes.iter().any(is_unpinned) => {
                Obstacle::HostPath.to_string()
            }
            Some(Obstacle::WritableVolume)
                if !volumes.iter().all(|volume| volume.has_many_writers()) =>
            {
                ONE_NODE.to_owned()
            }
            Some(obstacle) => obstacle.to_string(),
            None => self.why_stuck(pod)?.to_owned(),
        };
        Some(format!("one replica, {reason}"))
    }

    /// Returns the reason why a pod cannot start on another node.
    fn why_stuck(&self, pod: &Pod) -> Option<&'static str> {
        if self.places.has_node_for(pod) {
            return self
                .room
                .is_lacking(&self.places, pod)
                .then_some("without room on another node");
        }
        let is_bound = self.cluster.volumes_of(pod).any(|volume| is_local(self.cluster, volume));
        Some(if is_bound { ONE_NODE } else { "without another node that can run it" })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;
    use crate::kubernetes::objects::budget::Budget;
    use crate::kubernetes::objects::decode;
    use crate::kubernetes::service::Services;
    use crate::upgrade::precheck::Id;
    use crate::upgrade::precheck::drains::budgets;
    use crate::upgrade::precheck::testing::{
        bound_volume, cluster, ids, node, part, pod, typed, world,
    };

    /// Returns two workers, with these pods of a Deployment and its Service.
    fn with_pods(pods: &[Json]) -> World {
        fn read<T: serde::de::DeserializeOwned>(object: Json) -> T {
            serde_json::from_value(object).expect("an object")
        }
        let mut cluster = cluster();
        cluster.nodes = ["w1", "w2"].map(|name| node(name, "v1.32.3")).to_vec();
        cluster.pods = pods.iter().map(typed).collect();
        for pod in &mut cluster.pods {
            pod.metadata.labels.insert("pod-template-hash".to_owned(), "1".to_owned());
        }
        let named = |name: &str| json!({"namespace": "default", "name": name});
        let mut set = json!({"kind": "ReplicaSet", "metadata": named("app-1")});
        set["metadata"]["ownerReferences"] =
            json!([{"kind": "Deployment", "name": "app", "controller": true}]);
        cluster
            .controllers
            .add([read(set), read(json!({"kind": "Deployment", "metadata": named("app")}))]);
        let service = json!({"metadata": named("blog"), "spec": {"selector": {"app": "app"}}});
        cluster.services = Services::new(vec![read(service)]);
        cluster.add_volumes(vec![bound_volume("data", "w1")]);
        let mut world = world("1.33.4", &[], &["w1", "w2"]);
        (world.cluster, world.plan.drain.replaces) = (Ok(cluster), true);
        world
    }

    fn with_volume(name: &str) -> Json {
        let mut pod = pod(name, "w1");
        pod["spec"]["volumes"] = json!([{"persistentVolumeClaim": {"claimName": "data"}}]);
        pod
    }

    #[test]
    fn second_outage_is_announced_if_the_pod_moves_to_a_waiting_node() {
        let line = |node: &str| {
            let mut world = with_pods(&[pod("a", node)]);
            world.plan.drain.replaces = false;
            forecast(&world).outages.remove(0)
        };

        assert!(line("w1").contains("at least twice") && !line("w2").contains("twice"));
    }

    #[test]
    fn pod_next_to_a_daemon_has_no_risk() {
        let outages = |kind: &str| {
            let (mut follower, mut neighbour) = (pod("a", "w1"), pod("agent", "w2"));
            let term = json!({"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "agent"}}});
            follower["spec"]["affinity"]["podAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"] =
                json!([term]);
            neighbour["metadata"]["labels"] = json!({"app": "agent"});
            neighbour["metadata"]["ownerReferences"][0]["kind"] = json!(kind);
            forecast(&with_pods(&[follower, neighbour])).outages.len()
        };

        assert_eq!((outages("DaemonSet"), outages("StatefulSet")), (0, 1));
    }

    #[test]
    fn plan_names_only_outages_that_cannot_be_avoided() {
        let lines = |pods: &[Json]| forecast(&with_pods(pods)).lines();
        assert_eq!(
            lines(&[pod("a", "w1")]),
            ["A replacement starts before the eviction of default/a"]
        );
        assert_eq!(lines(&[pod("a", "w1"), pod("b", "w1")]), [""; 0]);
        assert_eq!(lines(&[with_volume("a"), pod("b", "w2")]), [""; 0]);
        assert_eq!(
            lines(&[with_volume("a")]),
            [format!("default/blog will be down: one replica, {ONE_NODE}")]
        );
        assert_eq!(
            lines(&[with_volume("a"), with_volume("b")]),
            [format!(
                "default/blog will be down: 2 replicas on the drained nodes, each {ONE_NODE}"
            )]
        );
    }

    #[test]
    fn plan_names_a_majority_that_cannot_be_kept() {
        let lines = |mut members: Vec<Json>| {
            let owner = json!({"kind": "StatefulSet", "name": "zk", "controller": true});
            members.iter_mut().for_each(|pod| pod["metadata"]["ownerReferences"] = json!([owner]));
            let mut world = with_pods(&members);
            let set = json!({"kind": "StatefulSet", "metadata": {"namespace": "default", "name": "zk"}, "spec": {"replicas": 3}});
            world.cluster.as_mut().expect("a cluster").controllers.add([part(set)]);
            forecast(&world).outages.join("; ")
        };
        let loses = "StatefulSet default/zk will lose its majority";

        assert_eq!(lines(vec![with_volume("a"), pod("b", "w1"), pod("c", "w2")]), "");
        assert_eq!(
            lines(vec![with_volume("a"), with_volume("b"), pod("c", "w2")]),
            format!("{loses}: 2 of its 3 pods are on w1, each {ONE_NODE}")
        );
        assert_eq!(
            lines(vec![pod("a", "w1"), pod("c", "w2")]),
            format!("{loses}: only 2 of its 3 pods are ready")
        );
    }

    #[test]
    fn budget_of_one_replica_blocks_only_without_a_replacement() {
        let mut world = with_pods(&[pod("a", "w1")]);
        let budget = json!({"metadata": {"namespace": "default", "name": "app"},
            "spec": {"minAvailable": 1, "selector": {"matchLabels": {"app": "app"}}},
            "status": {"currentHealthy": 1, "desiredHealthy": 1, "expectedPods": 1}});
        world.cluster.as_mut().expect("a cluster").budgets.extend(decode::<Budget>(&budget));
        let found =
            |world: &World| ids(&budgets::check(world, world.cluster.as_ref().expect("a cluster")));
        assert_eq!(found(&world), []);
        world.plan.drain.replaces = false;
        assert_eq!(found(&world), [Id::BudgetBlocksDrain]);
        assert!(forecast(&world).outages[0].contains("whose replacement is switched off"));
    }
}
