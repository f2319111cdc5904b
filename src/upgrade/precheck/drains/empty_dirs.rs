//! Data in emptyDir volumes, which an eviction deletes. Most of these volumes hold only temporary files.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::members;
use super::pods::{needs_option, pods_to_drain};
use crate::kubernetes::Pod;
use crate::kubernetes::drain::stores::{self, is_disposable};
use crate::upgrade::precheck::finding::{Finding, Id, few, first_few};
use crate::upgrade::precheck::input::{Cluster, World};

const FIX: &str = "back up the data, or move it to a persistent volume";

pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let workloads = Workloads::new(world, cluster);
    let mut lost = BTreeMap::new();
    for pod in evicted_with_empty_dir(world, cluster).filter(|pod| pod.is_long_lived()) {
        if let Some(workload) = pod.workload()
            && let Some(finding) = workloads.finding(&workload, pod)
        {
            lost.insert(workload, finding);
        }
    }
    let mut found: Vec<_> = lost.values().cloned().collect();

    let evicted = evicted_with_empty_dir(world, cluster);
    if world.plan.drain.delete_emptydir_data {
        let is_reported =
            |pod: &Pod| pod.workload().is_some_and(|workload| lost.contains_key(&workload));
        let others: Vec<_> = evicted
            .filter(|pod| !is_reported(pod) && !paths(pod).is_empty())
            .map(Pod::name)
            .collect();
        found.extend((!others.is_empty()).then(|| {
            of_pods("cluster", others).fix("back up the data first, unless it is only a cache")
        }));
        return found;
    }

    let mut by_node: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for pod in evicted {
        by_node.entry(&pod.spec.node_name).or_default().push(pod.name());
    }
    found.extend(by_node.into_iter().map(|(node, pods)| {
        of_pods(node, pods).error_if(true).fix(
            "set drain_delete_emptydir_data or delete the pods: the drain refuses to evict them",
        )
    }));
    found
}

/// The facts about all workloads that decide whether the files of one pod matter.
struct Workloads<'a> {
    /// Number of members, for each workload with emptyDir volumes whose pods can know each other.
    members: HashMap<String, usize>,
    /// Replicated stores of which a drain leaves no member ready.
    exposed: BTreeMap<String, members::Exposed>,
    /// Programs that have a claim, each after its namespace.
    stored: BTreeSet<(&'a str, &'a str)>,
}

impl<'a> Workloads<'a> {
    fn new(world: &World, cluster: &'a Cluster) -> Self {
        let mut members: HashMap<String, usize> = HashMap::new();
        for pod in cluster.pods.iter().filter(|pod| pod.has_empty_dir() && is_member(pod)) {
            if let Some(workload) = pod.workload() {
                *members.entry(workload).or_default() += 1;
            }
        }

        let with_claims = cluster.pods.iter().filter(|pod| pod.claims().next().is_some());
        Self {
            members,
            exposed: members::exposed(world, cluster, is_replicating_member),
            stored: with_claims.map(program).collect(),
        }
    }

    /// Returns an error if the data of a known store are lost, and a warning if the objects do not tell.
    fn finding(&self, workload: &str, pod: &Pod) -> Option<Finding> {
        let members = self.members.get(workload).copied().unwrap_or(0);
        let deleted = |paths: &BTreeSet<&str>| {
            format!("{} is an emptyDir: the drain deletes the data in it", few(paths))
        };
        let loss = |evidence| Finding::loss(Id::PodEmptyDir, workload, evidence).fix_or_accept(FIX);

        let paths = match stores::in_empty_dir(pod) {
            Some(data) if !data.is_replicated || members < 2 => {
                return Some(loss(deleted(&data.paths)));
            }
            Some(data) => match self.exposed.get(workload) {
                Some(exposed) => {
                    return Some(loss(format!("{}; {}", deleted(&data.paths), exposed.reason())));
                }
                None => data.paths,
            },
            // An unknown program with a claim has its data there, even if only some of its roles have one.
            None if self.stored.contains(&program(pod)) => return None,
            None => {
                let is_own = |path: &str| path.strip_prefix("/var/lib/") == Some(program(pod).1);
                let is_replicated = members > 1 && pod.stateful_set().is_some();
                paths(pod).into_iter().filter(|path| is_replicated || is_own(path)).collect()
            }
        };

        let listed = few(&paths);
        let evidence = match members {
            0 | 1 => format!("{listed} is an emptyDir, which the drain empties: it may have data"),
            count => format!(
                "its {count} pods have only emptyDir volumes: their data in {listed} survives only \
                 if another node can run them, and each new pod copies it before it is ready"
            ),
        };
        (!paths.is_empty()).then(|| Finding::warning(Id::PodEmptyDir, workload, evidence).fix(FIX))
    }
}

/// Returns whether a pod has its own identity within its workload. The pods of a Deployment do not.
fn is_member(pod: &Pod) -> bool {
    let is_built_in = |api_version: &str| !api_version.contains('.');
    pod.stateful_set().is_some()
        || pod.metadata.controller().is_some_and(|owner| !is_built_in(&owner.api_version))
}

/// Returns whether a pod is a member of a store that copies the data on its emptyDir to other members.
pub(super) fn is_replicating_member(pod: &Pod) -> bool {
    is_member(pod) && stores::in_empty_dir(pod).is_some_and(|data| data.is_replicated)
}

fn of_pods(object: &str, pods: Vec<String>) -> Finding {
    let evidence = format!("the drains empty the emptyDir volumes of {}", first_few(&pods));
    Finding::info(Id::PodEmptyDir, object, evidence).affecting(pods)
}

fn evicted_with_empty_dir<'a>(
    world: &'a World,
    cluster: &'a Cluster,
) -> impl Iterator<Item = &'a Pod> {
    pods_to_drain(world, cluster)
        .filter(|pod| pod.has_empty_dir() && needs_option(pod, "delete_emptydir_data"))
}

/// Returns the paths of a pod's emptyDir volumes, without those for temporary files and configuration.
fn paths(pod: &Pod) -> BTreeSet<&str> {
    pod.empty_dir_mounts().map(|(_, path)| path).filter(|path| !is_disposable(path)).collect()
}

/// Returns the namespace of a pod, and the program in its first container.
fn program(pod: &Pod) -> (&str, &str) {
    let image = pod.spec.containers.first().map_or("", |container| &container.image);
    (&pod.metadata.namespace, stores::program(image))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;
    use crate::upgrade::precheck::finding::Severity;
    use crate::upgrade::precheck::testing::{cluster, node, pod, typed, world};

    fn with_empty_dir(name: &str, image: &str, path: &str) -> Json {
        let mut pod = pod(name, "w1");
        pod["spec"]["volumes"] = json!([{"name": "own", "emptyDir": {}}]);
        pod["spec"]["containers"] =
            json!([{"image": image, "volumeMounts": [{"name": "own", "mountPath": path}]}]);
        pod
    }

    fn severities(pods: &[Json]) -> Vec<Severity> {
        let cluster = Cluster {
            nodes: vec![node("w1", "v1.20.2")],
            pods: pods.iter().map(typed).collect(),
            ..cluster()
        };
        check(&world("1.21.2", &[], &["w1"]), &cluster)
            .iter()
            .map(|finding| finding.severity)
            .collect()
    }

    #[test]
    fn only_the_data_of_known_stores_are_an_error() {
        for (image, path, expected) in [
            ("grafana/grafana:12", "/var/lib/grafana", Some(Severity::Error)),
            ("acme/ledger:1", "/var/lib/ledger", Some(Severity::Warning)),
            ("traefik:v3", "/data", Some(Severity::Info)),
            ("grafana/grafana:12", "/var/lib/grafana-search", Some(Severity::Info)),
            ("grafana/grafana:12", "/etc/grafana", None),
            ("postgres:18", "/dev/shm", None),
            ("app:1", "/tmp/prometheus", None),
        ] {
            assert_eq!(
                severities(&[with_empty_dir("a", image, path)]),
                Vec::from_iter(expected),
                "{path}"
            );
        }
    }

    #[test]
    fn any_empty_dir_is_an_error_if_drains_must_not_delete_it() {
        let pods = vec![typed(&with_empty_dir("a", "app:1", "/tmp"))];
        let cluster = Cluster { nodes: vec![node("w1", "v1.20.2")], pods, ..cluster() };
        let mut world = world("1.21.2", &[], &["w1"]);
        world.plan.drain.delete_emptydir_data = false;

        assert!(check(&world, &cluster)[0].stops());
    }

    #[test]
    fn database_is_an_error_next_to_another_one_with_a_claim() {
        let mut stored = pod("b", "w2");
        stored["metadata"]["ownerReferences"][0]["name"] = json!("billing");
        stored["spec"]["containers"] = json!([{"image": "postgres:18"}]);
        stored["spec"]["volumes"] =
            json!([{"name": "data", "persistentVolumeClaim": {"claimName": "b"}}]);

        let pods = [with_empty_dir("a", "postgres:18", "/var/lib/postgresql"), stored];

        assert_eq!(severities(&pods), [Severity::Error]);
    }

    #[test]
    fn replicas_keep_the_data_only_if_they_copy_it_and_one_stays_ready() {
        let severity = |kind: &str, path: &str, second_node: &str, nodes: &[&str]| {
            let pods = [("a", "w1"), ("b", second_node)].map(|(name, node)| {
                let mut member = with_empty_dir(name, "app:1", path);
                member["metadata"]["ownerReferences"][0]["kind"] = json!(kind);
                member["spec"]["nodeName"] = json!(node);
                typed(&member)
            });
            let cluster = Cluster {
                nodes: nodes.iter().map(|name| node(name, "v1.20.2")).collect(),
                pods: pods.into(),
                ..cluster()
            };
            check(&world("1.21.2", &[], nodes), &cluster)[0].severity
        };
        let (postgres, both) = ("/var/lib/postgresql", &["w1", "w2"]);

        assert_eq!(severity("StatefulSet", postgres, "w2", both), Severity::Warning);
        assert_eq!(severity("StatefulSet", postgres, "w1", both), Severity::Warning);
        assert_eq!(severity("StatefulSet", postgres, "w1", &["w1"]), Severity::Error);
        assert_eq!(severity("StatefulSet", "/prometheus", "w2", both), Severity::Error);
        assert_eq!(severity("ReplicaSet", postgres, "w2", both), Severity::Error);
    }

    #[test]
    fn members_get_a_warning_unless_another_role_has_the_data() {
        let members = |path: &str| {
            ["a", "b"].map(|name| {
                let mut member = with_empty_dir(name, "search:1", path);
                member["metadata"]["ownerReferences"][0]["kind"] = json!("StatefulSet");
                member
            })
        };
        let mut stored = pod("c", "w2");
        stored["spec"]["containers"] = json!([{"image": "search:1"}]);
        stored["spec"]["volumes"] =
            json!([{"name": "data", "persistentVolumeClaim": {"claimName": "c"}}]);

        assert_eq!(severities(&members("/data")), [Severity::Warning]);
        assert_eq!(severities(&members("/data")[..1]), [Severity::Info]);
        assert_eq!(severities(&members("/tmp")), []);
        assert_eq!(
            severities(&[members("/data").as_slice(), &[stored]].concat()),
            [Severity::Info]
        );
    }
}
