//! Nodes in the order of the upgrade, and the pods that it moves.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::course::Course;
use super::evicted::drained;
use super::jobs;
use super::pace::{Pace, SlowBudget};
use super::room::Load;
use super::scheduling::{Places, Scheduler};
use crate::kubernetes::{self, Pod};
use crate::upgrade::lists::counted;
use crate::upgrade::precheck::input::World;
use kup_host::lists::first_names;

/// Nodes that are out of service at the same time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Step {
    pub nodes: Vec<Node>,
    pub is_control_plane: bool,
    /// Expected time.
    pub minutes: usize,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slow_budget: Option<SlowBudget>,
    /// Nodes that get the pods, and how full they are then: the fullest ones.
    #[serde(default)]
    pub loads: Vec<Load>,
    /// Number of the other nodes that get pods.
    #[serde(default)]
    pub more_loads: usize,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Node {
    pub name: String,
    /// Current version of its kubelet.
    pub version: String,
    /// Pods that move from it to other nodes.
    pub pods: Vec<String>,
    /// Nodes to which each of them can move, or some of them.
    #[serde(default)]
    pub destinations: BTreeMap<String, Vec<String>>,
    /// Number of the other nodes to which each of them can move.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub more_destinations: BTreeMap<String, usize>,
}

/// Number of nodes up to which all destinations of a pod are named, and how many of more. All names would take gigabytes
/// in large clusters.
const NAMED_DESTINATIONS: usize = 8;
const NAMED_OF_MORE: usize = 3;
/// Number of loads of each step.
const NAMED_LOADS: usize = 8;
/// Number of nodes, and of pods, in the line of a step.
const NAMED_IN_LINE: usize = 3;

/// Returns the steps of the upgrade, without nodes that already run the target version.
pub(crate) fn from_world(world: &World) -> Vec<Step> {
    let Ok(cluster) = &world.cluster else { return Vec::new() };
    let mut course = Course::new(world, cluster);
    let pace = Pace::new(world, cluster);
    let scheduler = Scheduler::new(cluster);
    let unrepeated = jobs::unrepeated(world, cluster);
    let moves = |pod: &&Pod| {
        pod.workload().is_some_and(|workload| !unrepeated.contains_key(&workload))
            && !world.plan.drain.waits_for(pod)
            && !pod.belongs_to_node()
    };
    let has_control_plane =
        |batch: &[String]| batch.iter().any(|host| world.plan.is_control_plane(host));

    let batches = &world.plan.batches;
    let steps = batches.iter().enumerate().map(|(index, batch)| {
        let drained = drained(world, cluster, batch);
        let mut evicted = scheduler.evicted(&drained);
        evicted.retain(moves);
        let places = scheduler.places(&drained);
        let nodes = cluster.nodes.iter().filter(|node| drained.contains(node.name()));
        let is_control_plane = has_control_plane(batch);
        let is_last =
            batches.get(index + 1).is_none_or(|next| has_control_plane(next) != is_control_plane);

        let (all, mut loads) = course.drain(&drained, &places, &evicted);
        let (minutes, slow_budget) = pace.estimate(&all, is_control_plane, is_last);
        // The node with the most pods may have the smallest requests.
        let most = loads.iter().min_by_key(|load| Reverse(load.pods)).map(|load| load.node.clone());
        loads.sort_by_key(|load| {
            let percent = load.cpu_percent.max(load.memory_percent);
            Reverse((most.as_ref() == Some(&load.node), percent, load.pods))
        });
        let more_loads = loads.len().saturating_sub(NAMED_LOADS);
        loads.truncate(NAMED_LOADS);
        let nodes = nodes.map(|node| Node::new(node, &evicted, &places)).collect();
        Step { nodes, is_control_plane, minutes, slow_budget, loads, more_loads }
    });
    steps.filter(|step| !step.nodes.is_empty()).collect()
}

impl Node {
    fn new(node: &kubernetes::Node, evicted: &[&Pod], places: &Places<'_, '_>) -> Self {
        let name = node.name();
        let mut found = Self {
            name: name.to_owned(),
            version: node.kubelet_version().to_owned(),
            pods: Vec::new(),
            destinations: BTreeMap::new(),
            more_destinations: BTreeMap::new(),
        };
        for pod in evicted.iter().filter(|pod| pod.spec.node_name == name) {
            let nodes = places.nodes_for(pod);
            let count = nodes.len();
            let named = if count > NAMED_DESTINATIONS { NAMED_OF_MORE } else { count };
            if count > named {
                found.more_destinations.insert(pod.name(), count - named);
            }
            let named = nodes.take(named).map(str::to_owned).collect();
            found.destinations.insert(pod.name(), named);
            found.pods.push(pod.name());
        }
        found
    }

    /// Returns the pods that another node can take.
    pub(crate) fn moving_pods(&self) -> Vec<String> {
        self.pods.iter().filter(|pod| !self.is_waiting(pod)).cloned().collect()
    }

    /// Returns the pods that no other node can take.
    pub(crate) fn waiting_pods(&self) -> Vec<String> {
        self.pods.iter().filter(|pod| self.is_waiting(pod)).cloned().collect()
    }

    fn is_waiting(&self, pod: &str) -> bool {
        self.destinations.get(pod).is_some_and(Vec::is_empty)
    }
}

impl Step {
    /// Returns the percentage of its CPU, memory or pods that the node of [`Self::fullest`] then uses, whichever is highest.
    pub(crate) fn highest_percent(&self) -> Option<i64> {
        let load = self.loads.first()?;
        let pods = (load.pods * 100).checked_div(load.max_pods).unwrap_or_default();
        Some(load.cpu_percent.max(load.memory_percent).max(pods))
    }

    /// Describes the fullest of the nodes that get pods.
    pub(crate) fn fullest(&self) -> Option<String> {
        let Load { node, cpu_percent, memory_percent, pods, max_pods } = self.loads.first()?;
        Some(format!(
            "{node} then has {pods} of {max_pods} pods, {cpu_percent} % of its CPU and \
             {memory_percent} % of its memory requested"
        ))
    }
}

/// Returns a sentence about the budget that takes the most time, if one sets the pace of a batch.
pub(crate) fn slow_budget(steps: &[Step]) -> Option<String> {
    let mut times = BTreeMap::<&str, u64>::new();
    for budget in steps.iter().filter_map(|step| step.slow_budget.as_ref()) {
        *times.entry(&budget.name).or_default() += budget.seconds;
    }

    let (name, seconds) = times.into_iter().max_by_key(|(_, seconds)| *seconds)?;
    let time = crate::report::duration(seconds as f64);
    Some(format!(
        "PodDisruptionBudget {name} sets the pace: its pods need at least {time} to move, however large the batches are."
    ))
}

/// Returns the expected time for one version, with or without its drains.
pub(crate) fn minutes(steps: &[Step], drains: bool) -> usize {
    steps.iter().filter(|step| drains || step.is_control_plane).map(|step| step.minutes).sum()
}

/// Formats the steps, one line each, after a line with the versions and the expected time. If the nodes are drained
/// later, `later` has a remark about the control plane, and the occasion.
pub(crate) fn lines(
    from: &str,
    target: &str,
    steps: &[Step],
    later: Option<(String, &str)>,
) -> Vec<String> {
    let nodes: usize = steps.iter().map(|step| step.nodes.len()).sum();
    let mut lines = vec![match (nodes, later) {
        (0, _) => format!("from {from} to v{target}: no node is drained"),
        (_, Some((remark, occasion))) => {
            format!(
                "from {from} to v{target}: only the control plane{remark}, about {}; with {occasion}, {} {} drained:",
                counted(minutes(steps, false), "minute"),
                counted(nodes, "node"),
                if nodes == 1 { "is" } else { "are" },
            )
        }
        _ => format!(
            "from {from} to v{target}: {}, about {}",
            counted(nodes, "node"),
            counted(minutes(steps, true), "minute")
        ),
    }];
    lines.extend(steps.iter().enumerate().map(|(index, step)| {
        let names = first_names(step.nodes.iter().map(|node| &node.name), NAMED_IN_LINE);
        let kind = if step.is_control_plane { " (control plane)" } else { "" };
        let pods: Vec<_> = step.nodes.iter().flat_map(|node| &node.pods).collect();
        let pods = match pods.len() {
            0 => "no pod moves".to_owned(),
            1 => format!("1 pod moves: {}", pods[0]),
            count => format!("{count} pods move: {}", first_names(pods, NAMED_IN_LINE)),
        };
        format!("{}. {names}{kind}: {pods}", index + 1)
    }));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::drain::budget::Budget;
    use crate::kubernetes::objects::decode;
    use crate::upgrade::precheck::testing::{cluster, node, part, pod, typed, world};
    use serde_json::json;

    /// Returns the steps for 20 workers, each with ten pods that have needed 30 seconds to start, in the default batches.
    fn steps_of_twenty(budgets: Vec<Budget>) -> Vec<Step> {
        let names: Vec<_> = (10..30).map(|number| format!("w{number}")).collect();
        let mut world = world("1.21.2", &[], &names.iter().map(String::as_str).collect::<Vec<_>>());
        world.plan.batches =
            std::iter::once(&names[..1]).chain(names[1..].chunks(5)).map(<[_]>::to_vec).collect();
        world.plan.steers = true;

        let mut cluster = cluster();
        for name in &names {
            let mut node = node(name, "v1.20.2");
            node.status.allocatable = part(json!({"cpu": "2", "memory": "4Gi", "pods": "110"}));
            cluster.nodes.push(node);
            for number in 0..10 {
                let mut pod = pod(&format!("{name}-{number}"), name);
                pod["metadata"]["creationTimestamp"] = json!("2025-01-01T00:00:00Z");
                pod["status"]["conditions"][0]["lastTransitionTime"] =
                    json!("2025-01-01T00:00:30Z");
                cluster.pods.push(typed(&pod));
            }
        }
        cluster.budgets = budgets;
        world.cluster = Ok(cluster);
        from_world(&world)
    }

    #[test]
    fn loads_are_carried_from_batch_to_batch() {
        let steps = steps_of_twenty(Vec::new());

        // Six finished workers get the pods of the third batch, and have had others before.
        let fullest: Vec<_> = steps.iter().map(|step| step.loads[0].pods).collect();
        assert_eq!(fullest[..3], [11, 14, 14]);
        assert_eq!((minutes(&steps, true), slow_budget(&steps)), (5, None));
    }

    #[test]
    fn budget_sets_the_pace() {
        let budget = decode::<Budget>(&json!({"metadata": {"namespace": "default", "name": "all"},
            "spec": {"selector": {}}, "status": {"disruptionsAllowed": 2}}))
        .expect("a budget");

        let steps = steps_of_twenty(vec![budget]);

        // 200 pods need 50 minutes, and some of them move twice.
        assert!((54..75).contains(&minutes(&steps, true)), "{}", minutes(&steps, true));
        assert!(slow_budget(&steps).is_some_and(|text| text.contains("default/all sets the pace")));
    }

    #[test]
    fn time_until_a_reboot_is_not_the_time_of_a_start() {
        let estimate = |restarts: u32| {
            let mut pod = pod("a", "w1");
            pod["metadata"]["creationTimestamp"] = json!("2025-01-01T00:00:00Z");
            pod["status"]["conditions"][0]["lastTransitionTime"] = json!("2025-01-01T00:10:00Z");
            pod["status"]["containerStatuses"] = json!([{"name": "a", "restartCount": restarts}]);
            let mut cluster = cluster();
            (cluster.nodes, cluster.pods) = (vec![node("w1", "v1.20.2")], vec![typed(&pod)]);
            let mut world = world("1.21.2", &[], &["w1"]);
            world.cluster = Ok(cluster);
            minutes(&from_world(&world), true)
        };

        assert_eq!([estimate(0), estimate(1)], [11, 1]);
    }

    #[test]
    fn kube_proxy_takes_a_turn_for_each_batch_and_each_other_node() {
        let names: Vec<_> = (0..120).map(|number| format!("w{number:03}")).collect();
        let estimate = |batches: &[Vec<String>]| {
            let mut world = world("1.21.2", &["cp1"], &[]);
            world.plan.batches.extend_from_slice(batches);
            let mut cluster = cluster();
            let all = names.iter().map(String::as_str).chain(["cp1"]);
            cluster.nodes = all.map(|name| node(name, "v1.20.2")).collect();
            world.cluster = Ok(cluster);
            from_world(&world)[0].minutes
        };

        let quarters: Vec<_> = names.chunks(30).map(<[_]>::to_vec).collect();
        assert_eq!([estimate(&quarters), estimate(&[])], [3, 13]);
    }

    #[test]
    fn steps_name_nodes_to_upgrade_and_pods_that_move() {
        let mut world = world("1.21.2", &["cp1"], &["w1", "w2", "w3"]);
        world.plan.batches = [&["cp1"][..], &["w1"], &["w2", "w3"]]
            .map(|batch| batch.iter().map(|host| (*host).to_owned()).collect())
            .to_vec();
        let mut cluster = cluster();
        cluster.nodes = vec![
            node("cp1", "v1.20.2"),
            node("w1", "v1.21.2"),
            node("w2", "v1.20.2"),
            node("w3", "v1.20.2"),
        ];
        cluster.pods = [pod("a", "w1"), pod("b", "w2"), pod("c", "w3")].iter().map(typed).collect();
        for node in &mut cluster.nodes {
            node.status.allocatable = part(json!({"cpu": "2", "memory": "4Gi", "pods": "110"}));
        }
        world.cluster = Ok(cluster);
        let steps = from_world(&world);
        let load = "cp1 then has 2 of 110 pods, 0 % of its CPU and 0 % of its memory requested";
        assert_eq!(steps[1].fullest().as_deref(), Some(load));
        assert_eq!(
            lines("v1.20.2", "1.21.2", &from_world(&world), None),
            [
                "from v1.20.2 to v1.21.2: 3 nodes, about 4 minutes",
                "1. cp1 (control plane): no pod moves",
                "2. w2, w3: 2 pods move: default/b, default/c",
            ]
        );
        assert_eq!(
            lines(
                "v1.20.2",
                "1.21.2",
                &from_world(&world),
                Some((String::new(), "the last version"))
            )[0],
            "from v1.20.2 to v1.21.2: only the control plane, about 3 minutes; with the last version, 3 nodes are drained:"
        );
    }

    #[test]
    fn steps_of_large_cluster_name_only_some_destinations() {
        let names: Vec<_> = (0..300).map(|number| format!("w{number:03}")).collect();
        let names: Vec<_> = names.iter().map(String::as_str).collect();
        let mut world = world("1.21.2", &[], &names);
        let mut cluster = cluster();
        cluster.nodes = names.iter().map(|name| node(name, "v1.20.2")).collect();
        cluster.pods = names.iter().map(|name| typed(&pod(&format!("on-{name}"), name))).collect();
        world.cluster = Ok(cluster);
        let steps = from_world(&world);
        let named = steps.iter().flat_map(|step| step.nodes[0].destinations.values());
        assert_eq!((steps.len(), named.map(Vec::len).sum::<usize>()), (300, 300 * 3));
        assert_eq!(steps[0].nodes[0].more_destinations["default/on-w000"], 296);
    }
}
