//! Scheduling of evicted pods on other nodes, by taints, node selectors, and the required affinity of pods and volumes.

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap};
use std::rc::Rc;

use serde_json::{Value as Json, json};

use super::input::{Cluster, list, text, value};
use crate::kubernetes::drain::filters::{self, Kind, Rules};
use crate::kubernetes::selector;
use crate::kubernetes::{Node, Pod};

/// Scheduler for the pods of all drains. It remembers what does not depend on the drained nodes, because an upgrade of
/// a large cluster has thousands of drains.
pub(super) struct Scheduler<'a> {
    cluster: &'a Cluster,
    /// Pods by node.
    pods: HashMap<&'a str, Vec<&'a Pod>>,
    /// Meaning of the constraints of pods, which all replicas share.
    known: RefCell<HashMap<String, Rc<Suitable>>>,
}

/// Nodes that can run a pod, as positions in the list of nodes.
struct Suitable {
    nodes: Vec<usize>,
    /// Nodes with pods that the required anti-affinity excludes, with the key of the node labels in question.
    repelled: Vec<(String, Vec<usize>)>,
}

/// Nodes that can run the pods of drained nodes. Their free resources do not count.
pub(super) struct Places<'a, 's> {
    scheduler: &'s Scheduler<'a>,
    is_drained: Vec<bool>,
    known: RefCell<HashMap<String, Rc<[usize]>>>,
}

impl<'a> Scheduler<'a> {
    pub(super) fn new(cluster: &'a Cluster) -> Self {
        let mut pods: HashMap<_, Vec<_>> = HashMap::new();
        for pod in &cluster.pods {
            pods.entry(pod.spec.node_name.as_str()).or_default().push(pod);
        }
        Self { cluster, pods, known: RefCell::default() }
    }

    pub(super) fn pods_on(&self, node: &str) -> &[&'a Pod] {
        self.pods.get(node).map_or(&[], Vec::as_slice)
    }

    /// Returns the pods that are evicted from these nodes.
    pub(super) fn evicted(&self, drained: &BTreeSet<String>) -> Vec<&'a Pod> {
        let rules = Rules { ignore_daemonsets: true, delete_emptydir_data: true, force: true };
        let pods = drained.iter().filter_map(|node| self.pods.get(node.as_str())).flatten();
        let moving = pods.filter(|pod| {
            filters::classify(pod, rules) == Kind::Evictable
                && !pod.is_finished()
                && !pod.is_ending()
        });
        moving.copied().collect()
    }

    pub(super) fn places<'s>(&'s self, drained: &BTreeSet<String>) -> Places<'a, 's> {
        let is_drained = self.cluster.nodes.iter().map(|node| drained.contains(node.name()));
        Places { scheduler: self, is_drained: is_drained.collect(), known: RefCell::default() }
    }

    fn suitable(&self, pod: &Pod, constraints: &str) -> Rc<Suitable> {
        if let Some(known) = self.known.borrow().get(constraints) {
            return Rc::clone(known);
        }
        let nodes = self.cluster.nodes.iter().enumerate().filter(|(_, node)| {
            !node.is_cordoned()
                && node.is_ready()
                && pod.tolerates_all(node)
                && fits(self.cluster, pod, node)
        });
        let nodes = nodes.map(|(position, _)| position).collect();
        let found = Rc::new(Suitable { nodes, repelled: self.repelled(pod) });
        self.known.borrow_mut().insert(constraints.to_owned(), Rc::clone(&found));
        found
    }

    fn repelled(&self, pod: &Pod) -> Vec<(String, Vec<usize>)> {
        let terms = anti_affinity(pod).map(|term| {
            let has_repelled = |node: &Node| {
                let mut others = self.pods.get(node.name()).into_iter().flatten();
                others.any(|other| !other.is_finished() && is_repelled_by(term, pod, other))
            };
            let nodes = self.cluster.nodes.iter().enumerate();
            let nodes = nodes.filter(|(_, node)| has_repelled(node));
            (text(term, "/topologyKey").to_owned(), nodes.map(|(position, _)| position).collect())
        });
        terms.collect()
    }
}

impl<'a> Places<'a, '_> {
    /// Returns true if a node that is not drained can run the pod.
    pub(super) fn has_node_for(&self, pod: &Pod) -> bool {
        !self.positions_for(pod).is_empty()
    }

    /// Returns the nodes that can run the pod and are not drained.
    pub(super) fn nodes_for(&self, pod: &Pod) -> impl ExactSizeIterator<Item = &'a str> {
        let (nodes, positions) = (&self.scheduler.cluster.nodes, self.positions_for(pod));
        (0..positions.len()).map(move |index| nodes[positions[index]].name())
    }

    /// Returns the positions of these nodes in the list of nodes.
    pub(super) fn positions_for(&self, pod: &Pod) -> Rc<[usize]> {
        let constraints = constraints(self.scheduler.cluster, pod);
        if let Some(known) = self.known.borrow().get(&constraints) {
            return Rc::clone(known);
        }
        let suitable = self.scheduler.suitable(pod, &constraints);
        let nodes = &self.scheduler.cluster.nodes;
        let repelled: Vec<(&str, BTreeSet<&str>)> = suitable
            .repelled
            .iter()
            .map(|(key, near)| {
                let near = near.iter().filter(|position| !self.is_drained[**position]);
                let values = near.filter_map(|position| nodes[*position].label(key));
                (key.as_str(), values.filter(|value| !value.is_empty()).collect())
            })
            .collect();
        let is_repelled = |position: usize| {
            repelled.iter().any(|(key, values)| {
                nodes[position].label(key).is_some_and(|value| values.contains(value))
            })
        };
        let found = suitable.nodes.iter().copied();
        let found = found.filter(|position| !self.is_drained[*position] && !is_repelled(*position));
        let found: Rc<[usize]> = found.collect();
        self.known.borrow_mut().insert(constraints, Rc::clone(&found));
        found
    }
}

/// Returns what decides about the nodes for a pod, as text.
fn constraints(cluster: &Cluster, pod: &Pod) -> String {
    let spec = &pod.spec;
    // Anti-affinity is about the pods in the same namespace.
    let namespace = (!spec.affinity.is_null()).then_some(&pod.metadata.namespace);
    let required: Vec<_> = required_nodes(cluster, pod).collect();
    json!([namespace, spec.node_selector, spec.affinity, spec.tolerations, required]).to_string()
}

/// Returns the terms of the pod's required anti-affinity.
fn anti_affinity(pod: &Pod) -> impl Iterator<Item = &Json> {
    list(&pod.spec.affinity, "/podAntiAffinity/requiredDuringSchedulingIgnoredDuringExecution")
}

/// Returns whether a term of the pod's anti-affinity means the other pod.
fn is_repelled_by(term: &Json, pod: &Pod, other: &Pod) -> bool {
    let namespace = &other.metadata.namespace;
    let mut named = list(term, "/namespaces").peekable();
    let is_near = match named.peek() {
        Some(_) => named.any(|name| name == namespace),
        None => *namespace == pod.metadata.namespace,
    };
    let selector = term.get("labelSelector").unwrap_or(&Json::Null);
    is_near && selector::matches(selector, &other.metadata.labels)
}

/// Returns whether a node accepts a pod while it is in service.
pub(super) fn fits(cluster: &Cluster, pod: &Pod, node: &Node) -> bool {
    // Kubernetes sets these taints for the state of a node.
    let mut lasting =
        node.spec.taints.iter().filter(|taint| !taint.key.starts_with("node.kubernetes.io/"));
    matches_node_selector(pod, node)
        && required_nodes(cluster, pod).all(|required| has_node(required, node))
        && lasting.all(|taint| pod.tolerates(taint))
}

fn matches_node_selector(pod: &Pod, node: &Node) -> bool {
    let mut wanted = pod.spec.node_selector.as_object().into_iter().flatten();
    wanted.all(|(key, value)| node.metadata.labels.get(key) == Some(value))
}

/// Returns the node selectors in the affinities of a pod and of its volumes.
fn required_nodes<'a>(cluster: &'a Cluster, pod: &'a Pod) -> impl Iterator<Item = &'a Json> {
    const REQUIRED: &str = "/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution";
    let of_volumes =
        cluster.volumes_of(pod).filter_map(|it| value(it, "/spec/nodeAffinity/required"));
    value(&pod.spec.affinity, REQUIRED).into_iter().chain(of_volumes)
}

/// Returns whether a volume can be used on one node only.
pub(super) fn is_local(cluster: &Cluster, volume: &Json) -> bool {
    let required = value(volume, "/spec/nodeAffinity/required");
    let nodes =
        |required| cluster.nodes.iter().filter(|node| has_node(required, node)).take(2).count();
    ["local", "hostPath"].iter().any(|kind| volume["spec"].get(kind).is_some())
        || required.is_some_and(|required| nodes(required) < 2)
}

fn has_node(required: &Json, node: &Node) -> bool {
    let labels = &node.metadata.labels;
    // One of the terms is sufficient. Their only field is the node's name.
    let has_fields = |fields: &Json| {
        selector::matches(
            &json!({"matchExpressions": fields}),
            &json!({"metadata.name": node.name()}),
        )
    };
    list(required, "/nodeSelectorTerms").any(|term| {
        selector::matches(term, labels) && term.get("matchFields").is_none_or(has_fields)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::precheck::testing::{cluster, node, part, pod, typed};

    #[test]
    fn taints_and_node_selectors_are_respected() {
        let mut cluster = cluster();
        let mut tainted = node("cp1", "v1.20.2");
        tainted.spec.taints =
            part(json!([{"key": "node-role.kubernetes.io/master", "effect": "NoSchedule"}]));
        cluster.nodes = vec![tainted, node("w1", "v1.20.2")];
        let drained = BTreeSet::from(["w1".to_owned()]);
        let scheduler = Scheduler::new(&cluster);
        let has_node = |pod: &Json| scheduler.places(&drained).has_node_for(&typed(pod));
        let mut pod = pod("a", "w1");
        assert!(!has_node(&pod), "the taint is not tolerated");
        pod["spec"]["tolerations"] =
            json!([{"key": "node-role.kubernetes.io/master", "operator": "Exists"}]);
        assert!(has_node(&pod));
        pod["spec"]["nodeSelector"] = json!({"disk": "ssd"});
        assert!(!has_node(&pod), "the node selector does not match");
    }

    #[test]
    fn required_affinity_is_respected() {
        let mut cluster = cluster();
        cluster.nodes = ["w1", "w2", "w3"].map(|name| node(name, "v1.20.2")).to_vec();
        cluster.nodes[2].metadata.labels["disk"] = json!("ssd");
        cluster.pods = [pod("a", "w1"), pod("b", "w2")].iter().map(typed).collect();
        let drained = BTreeSet::from(["w1".to_owned()]);
        let scheduler = Scheduler::new(&cluster);
        let places = |affinity: Json| {
            let mut pod = pod("a", "w1");
            pod["spec"]["affinity"] = affinity;
            scheduler.places(&drained).nodes_for(&typed(&pod)).collect::<Vec<_>>()
        };
        let required = "requiredDuringSchedulingIgnoredDuringExecution";
        let on =
            |term: Json| places(json!({"nodeAffinity": {required: {"nodeSelectorTerms": [term]}}}));
        assert_eq!(
            on(json!({"matchExpressions": [{"key": "disk", "operator": "Exists"}]})),
            ["w3"]
        );
        let by_name = json!({"key": "metadata.name", "operator": "In", "values": ["w2"]});
        assert_eq!(on(json!({"matchFields": [by_name]})), ["w2"]);
        let away_from = |labels: Json| {
            let term = json!({"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": labels}});
            places(json!({"podAntiAffinity": {required: [term]}}))
        };
        assert_eq!(away_from(json!({"app": "app"})), ["w3"]);
        assert_eq!(away_from(json!({"app": "other"})), ["w2", "w3"]);
    }
}
